//! What this node knows of the others: members, addresses, removed disks, and nodes that wait to join.
//!
//! An address may be outdated, in the configuration or, while a node moves, in the list of members. All known addresses
//! of a peer are tried in turn, beginning with the one where it last responded. A wrong address does no harm, because
//! peers are identified by their id and the instance of their data directory.
//!
//! The exception is a node that is not at its own stored address. It may be a copy for staging, which the stored addresses
//! would lead to production. So it uses them only once its configuration has led it to a member that has stayed in place.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use crate::members::node_of;
use ddb_model::{Contact, Members, without_scheme};

/// How long a waiting node is remembered after its last request to join, which it repeats all the time.
const CONTACT_REMEMBERED: Duration = Duration::from_secs(5);

/// How long a copy is remembered, which ends at its first refusal.
const COPY_REMEMBERED: Duration = Duration::from_secs(900);

/// A node that contacts this one without being a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum NonMember {
    /// A node without data, which waits to join.
    Waiting,
    /// A node with the data of another cluster.
    OfOtherCluster,
    /// A second process with the data directory of a member.
    Copy,
    /// At a member's address: the cluster that `ddb recover` has made of it.
    Recovered,
    /// A member from before `ddb recover`, whose cluster has a leader.
    LeftBehind,
    /// At a member's address: a new cluster of one.
    FormedAnew,
    /// A member of an older cluster, which counts this node as a member.
    Claimant,
}

/// The known addresses of other nodes.
pub(crate) struct AddressBook(Mutex<State>);

#[derive(Default)]
struct State {
    /// This node's disk.
    own: u64,
    /// The addresses in the configuration, by node id.
    file: BTreeMap<u64, String>,
    /// The addresses in Raft's list of members, by disk.
    members: BTreeMap<u64, String>,
    /// Disks that were removed.
    removed: BTreeSet<u64>,
    /// The cluster's random id.
    cluster: Option<String>,
    /// The earlier ids of the cluster.
    former: BTreeSet<String>,
    /// The address that each disk announced.
    told: BTreeMap<u64, String>,
    /// How often that has changed. A connection from before a change may be one to another process.
    moves: BTreeMap<u64, u64>,
    /// The last address where each disk responded.
    reached: BTreeMap<u64, String>,
    /// How many addresses have failed since.
    failures: BTreeMap<u64, usize>,
    /// The last contacts by nodes that are not members.
    non_members: BTreeMap<(NonMember, u64), (Contact, Instant)>,
}

impl State {
    /// Whether a member announces its stored address, with any scheme; `None` if one of the two is unknown.
    fn is_in_place(&self, disk: u64) -> Option<bool> {
        Some(without_scheme(self.told.get(&disk)?) == without_scheme(self.members.get(&disk)?))
    }

    /// Whether this node has a new address, and has met none of the other members at its stored one.
    fn may_be_copy(&self) -> bool {
        let others = || self.members.keys().filter(|disk| node_of(**disk) != node_of(self.own));
        self.is_in_place(self.own) == Some(false)
            && others().next().is_some()
            && others().all(|disk| self.is_in_place(*disk) != Some(true))
    }

    /// The possible addresses of a disk, likeliest first.
    fn candidates(&self, disk: u64) -> Vec<&String> {
        let node = node_of(disk);
        let (file, member) = (self.file.get(&node), self.members.get(&disk).filter(|_| !self.may_be_copy()));
        // For a disk that was added later, the list of members has the newer address.
        let known = if disk == node { [file, member] } else { [member, file] };
        let mut found: Vec<&String> = Vec::new();
        for address in [self.reached.get(&disk), self.told.get(&disk)].into_iter().chain(known).flatten() {
            if !found.contains(&address) {
                found.push(address);
            }
        }
        found
    }

    /// The current disk of a node, if it is a member.
    fn member(&self, node: u64) -> Option<u64> {
        self.members.keys().rev().copied().find(|disk| node_of(*disk) == node)
    }
}

impl AddressBook {
    /// An address book with the addresses of the configuration.
    pub(crate) fn new(file: BTreeMap<u64, String>) -> AddressBook {
        AddressBook(Mutex::new(State { file, ..State::default() }))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }

    /// Sets this node's disk.
    pub(crate) fn set_own(&self, disk: u64) {
        self.state().own = disk;
    }

    /// Whether this node must not use the addresses that its data has stored.
    pub(crate) fn may_be_copy(&self) -> bool {
        self.state().may_be_copy()
    }

    /// Takes over the stored members.
    pub(crate) fn learn(&self, members: BTreeMap<u64, String>, kept: &Members) {
        let mut state = self.state();
        state.members = members;
        state.removed.clone_from(&kept.removed);
        state.former.clone_from(&kept.former);
        if !kept.cluster.is_empty() {
            state.cluster = Some(kept.cluster.clone());
        }
        // A node that has joined must not be taken to wait again if it is removed soon afterwards.
        let mut contacts = std::mem::take(&mut state.non_members);
        contacts
            .retain(|(kind, node), (contact, _)| *kind != NonMember::Waiting || state.member(*node) == contact.disk);
        state.non_members = contacts;
    }

    /// Stores the random id of the cluster that this node joins.
    pub(crate) fn set_cluster(&self, cluster: &str) {
        self.state().cluster = Some(cluster.into());
    }

    /// The cluster's random id, once it is known.
    pub(crate) fn cluster(&self) -> Option<String> {
        self.state().cluster.clone()
    }

    /// Whether this is the current or an earlier id of the cluster; `None` while its id is unknown.
    pub(crate) fn is_cluster(&self, id: &str) -> Option<bool> {
        let state = self.state();
        state.cluster.as_ref().map(|own| own == id || state.former.contains(id))
    }

    /// Whether a disk that knows this id of the cluster, or none, is from before a recovery.
    pub(crate) fn is_from_before(&self, id: Option<&str>) -> bool {
        let state = self.state();
        // Every disk that joined since then knows the present id.
        !state.former.is_empty() && state.cluster.as_deref() != id
    }

    /// The address to try next for a disk; `None` if no address is known.
    pub(crate) fn address(&self, disk: u64) -> Option<String> {
        let state = self.state();
        let candidates = state.candidates(disk);
        let turn = state.failures.get(&disk).copied().unwrap_or(0) % candidates.len().max(1);
        candidates.get(turn).map(|address| (*address).clone())
    }

    /// Records whether a disk responded at an address.
    pub(crate) fn tried(&self, disk: u64, address: &str, found: bool) {
        let mut state = self.state();
        if found {
            state.failures.remove(&disk);
            state.reached.insert(disk, address.into());
        } else {
            *state.failures.entry(disk).or_default() += 1;
        }
    }

    /// Records the address that a disk announced.
    pub(crate) fn learn_address(&self, disk: u64, address: &str) {
        let mut state = self.state();
        if state.told.get(&disk).is_none_or(|known| known != address) {
            if state.told.insert(disk, address.into()).is_some() {
                *state.moves.entry(disk).or_default() += 1;
            }
            // It may have moved.
            state.reached.remove(&disk);
            state.failures.remove(&disk);
        }
    }

    /// The address that a disk announced last.
    pub(crate) fn announced_address(&self, disk: u64) -> Option<String> {
        self.state().told.get(&disk).cloned()
    }

    /// How often a disk has announced another address.
    pub(crate) fn moves(&self, disk: u64) -> u64 {
        self.state().moves.get(&disk).copied().unwrap_or(0)
    }

    /// The address of a disk in the list of members.
    pub(crate) fn stored_address(&self, disk: u64) -> Option<String> {
        self.state().members.get(&disk).cloned()
    }

    /// Where a disk was before, if `address` is new for it.
    pub(crate) fn former_addresses(&self, disk: u64, address: &str) -> BTreeSet<String> {
        let state = self.state();
        let known: BTreeSet<String> =
            state.members.get(&disk).into_iter().chain(state.told.get(&disk)).cloned().collect();
        if known.contains(address) { BTreeSet::new() } else { known }
    }

    /// Whether this cluster has only ever had one disk.
    pub(crate) fn is_alone(&self) -> bool {
        let state = self.state();
        state.members.len() == 1 && state.removed.is_empty()
    }

    /// Forgets a contact before its time.
    pub(crate) fn forget_contact(&self, kind: NonMember, node: u64) {
        self.state().non_members.remove(&(kind, node));
    }

    /// A member that was reached at its announced address, which differs from the one in the list of members.
    pub(crate) fn moved(&self) -> Option<(u64, String)> {
        let state = self.state();
        state.members.iter().find_map(|(disk, known)| {
            let told = state.told.get(disk).filter(|told| *told != known)?;
            (state.reached.get(disk) == Some(told)).then(|| (*disk, told.clone()))
        })
    }

    /// The members that do not respond at the address that they announce, but at another one.
    pub(crate) fn elsewhere(&self) -> Vec<u64> {
        let state = self.state();
        let is_elsewhere = |disk: &&u64| {
            let told = state.told.get(disk);
            told.is_some() && state.reached.get(disk).is_some_and(|reached| Some(reached) != told)
        };
        state.members.keys().filter(is_elsewhere).copied().map(node_of).collect()
    }

    /// The current disk of a node, as far as this node knows.
    pub(crate) fn disk(&self, node: u64) -> u64 {
        self.state().member(node).unwrap_or(node)
    }

    /// Whether a disk may belong to this cluster: it is a member or in the configuration.
    pub(crate) fn knows(&self, disk: u64) -> bool {
        let state = self.state();
        state.members.contains_key(&disk) || state.file.contains_key(&node_of(disk))
    }

    /// Whether a node with this id is a member.
    pub(crate) fn has_member(&self, node: u64) -> bool {
        self.state().member(node).is_some()
    }

    /// Whether a disk was removed from the cluster.
    pub(crate) fn is_removed(&self, disk: u64) -> bool {
        self.state().removed.contains(&disk)
    }

    /// All nodes by id, with their current disks: the members, and configured nodes that were never removed.
    pub(crate) fn nodes(&self) -> BTreeMap<u64, u64> {
        let state = self.state();
        let members = state.members.keys().map(|disk| (node_of(*disk), *disk));
        let mut nodes: BTreeMap<u64, u64> = members.collect();
        let removed: BTreeSet<u64> = state.removed.iter().map(|disk| node_of(*disk)).collect();
        for node in state.file.keys().filter(|node| !removed.contains(node)) {
            nodes.entry(*node).or_insert(*node);
        }
        nodes
    }

    /// Records the contact by a node that is not a member.
    pub(crate) fn record_contact(&self, kind: NonMember, node: u64, address: &str) {
        let mut state = self.state();
        let contact = Contact { id: node, address: address.into(), disk: state.member(node) };
        state.non_members.insert((kind, node), (contact, Instant::now()));
    }

    /// The nodes that recently made contact without being members.
    pub(crate) fn non_members(&self, kind: NonMember) -> Vec<Contact> {
        let mut state = self.state();
        state.non_members.retain(|(kind, _), (_, at)| {
            at.elapsed() < if *kind == NonMember::Copy { COPY_REMEMBERED } else { CONTACT_REMEMBERED }
        });
        let own = state.non_members.iter().filter(|((other, _), _)| *other == kind);
        own.map(|(_, (contact, _))| contact.clone()).collect()
    }

    /// Whether a node that waited when it last made contact, here or with another node, has not joined since.
    pub(crate) fn still_waits(&self, node: &Contact) -> bool {
        self.state().member(node.id) == node.disk
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::members::disk_of;

    fn book() -> AddressBook {
        AddressBook::new([(1, "http://a:1".into()), (2, "http://b:1".into()), (3, "http://c:1".into())].into())
    }

    #[tokio::test(start_paused = true)]
    async fn each_address_of_a_peer_is_tried_and_the_last_good_one_comes_first() {
        let (book, new) = (book(), disk_of(3, 1));
        let address = |disk| book.address(disk).unwrap_or_default();
        assert_eq!((address(3), book.address(7)), ("http://c:1".into(), None));
        book.tried(3, "http://c:1", false);
        assert_eq!(address(3), "http://c:1", "there is no other");
        book.learn([(1, "http://a:1".into()), (new, "http://d:1".into())].into(), &Members::default());
        assert_eq!((book.disk(3), address(new)), (new, "http://d:1".into()));
        book.tried(new, "http://d:1", false);
        assert_eq!(address(new), "http://c:1");
        book.tried(new, "http://c:1", true);
        assert_eq!(address(new), "http://c:1");
        book.learn_address(new, "http://e:1");
        assert_eq!((address(new), book.moved()), ("http://e:1".into(), None), "it has not answered there yet");
        book.tried(new, "http://e:1", false);
        book.tried(new, "http://d:1", true);
        assert_eq!((book.moved(), book.elsewhere()), (None, vec![3]));
        book.tried(new, "http://e:1", true);
        assert_eq!((book.moved(), book.elsewhere()), (Some((new, "http://e:1".into())), vec![]));
    }

    #[test]
    fn a_node_at_a_new_address_uses_stored_ones_only_after_meeting_a_member_in_place() {
        let book = book();
        book.set_own(3);
        book.learn((1..=4).map(|disk| (disk, format!("http://old{disk}:1"))).collect(), &Members::default());
        book.learn_address(3, "https://old3:1");
        assert!(!book.may_be_copy(), "only its scheme has changed");
        book.learn_address(3, "http://c:1");
        book.learn_address(2, "http://b:1");
        book.tried(1, "http://a:1", false);
        assert_eq!([1, 4].map(|disk| book.address(disk)), [Some("http://a:1".into()), None]);
        book.learn_address(1, "http://old1:1");
        assert_eq!(book.address(4), Some("http://old4:1".into()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_removed_node_of_the_file_is_no_longer_counted_and_one_that_left_off_knocking_is_forgotten() {
        let book = book();
        let removed = Members { removed: [3].into(), ..Members::default() };
        book.learn([(1, "http://a:1".into()), (2, "http://b:1".into())].into(), &removed);
        assert_eq!(book.nodes(), [(1, 1), (2, 2)].into());
        assert!(book.is_removed(3) && !book.is_removed(disk_of(3, 1)) && !book.has_member(3));
        book.record_contact(NonMember::Waiting, 4, "http://d:1");
        let waiting = Contact { id: 4, address: "http://d:1".into(), disk: None };
        assert_eq!(book.non_members(NonMember::Waiting), [waiting]);
        assert!(book.non_members(NonMember::OfOtherCluster).is_empty());
        tokio::time::advance(CONTACT_REMEMBERED).await;
        assert!(book.non_members(NonMember::Waiting).is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_no_longer_waits_once_the_cluster_has_its_new_disk() {
        let book = book();
        let learn = |disks: &[u64]| {
            let members = disks.iter().map(|disk| (*disk, format!("http://n{disk}:1"))).collect();
            book.learn(members, &Members::default());
        };
        learn(&[1, 3]);
        [3, 4].into_iter().for_each(|node| book.record_contact(NonMember::Waiting, node, "http://x:1"));
        let waits = || {
            let waiting = book.non_members(NonMember::Waiting);
            waiting.iter().filter(|node| book.still_waits(node)).map(|node| node.id).collect::<Vec<_>>()
        };
        assert_eq!(waits(), [3, 4]);
        // While a disk is replaced, the list has both.
        learn(&[1, 3, disk_of(3, 1)]);
        assert_eq!(waits(), [4]);
        learn(&[1, disk_of(3, 1), disk_of(4, 1)]);
        assert!(waits().is_empty());
        learn(&[1, disk_of(3, 1)]);
        assert!(waits().is_empty(), "node 4 was removed again");
    }
}
