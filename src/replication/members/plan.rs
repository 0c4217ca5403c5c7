//! Plans and checks a change of the members, without clock or network.

use std::collections::{BTreeMap, BTreeSet};

use super::disk_ids::{disk_of, node_of};
use super::join::start_first;
use ddb_model::{
    AddedNode, Code, Failure, JoiningNode, Member, MemberChange, Members, MembersRequest, ReplacedNode, SetNode,
    Voters, parse_address,
};

/// The state of the cluster before a change.
#[derive(Clone, Debug, Default)]
pub(super) struct Found {
    /// The disks with a vote.
    pub(super) voters: BTreeSet<u64>,
    /// All disks, with their addresses.
    pub(super) disks: BTreeMap<u64, String>,
    /// The disks whose nodes respond.
    pub(super) up: BTreeSet<u64>,
    pub(super) members: Members,
    /// The nodes that wait to join, with their addresses.
    pub(super) waiting: BTreeMap<u64, String>,
}

/// A permitted change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Planned {
    pub(super) change: MemberChange,
    pub(super) before: Voters,
    pub(super) after: Voters,
    /// What has to be confirmed, if anything.
    pub(super) confirm: Option<String>,
}

const UNCHANGED: &str = "nothing was changed";

fn refuse<T>(code: Code, what: impl AsRef<str>) -> Result<T, Failure> {
    Err(Failure::new(code, format!("{}; {UNCHANGED}", what.as_ref())))
}

/// The voters, by node id.
pub(super) fn voters(disks: &BTreeSet<u64>) -> Voters {
    let nodes: BTreeSet<u64> = disks.iter().copied().map(node_of).collect();
    Voters::of(nodes.into_iter().collect())
}

/// The voting disks after `change`.
pub(super) fn target(voters: &BTreeSet<u64>, change: &MemberChange) -> BTreeSet<u64> {
    let joins = change.joins.iter().filter(|(_, joining)| joining.voter).map(|(disk, _)| *disk);
    let promoted = change.votes.iter().filter(|(_, vote)| **vote).map(|(disk, _)| *disk);
    let without = |disk: &u64| change.leaves.contains(disk) || change.votes.get(disk) == Some(&false);
    voters.iter().copied().chain(joins).chain(promoted).filter(|disk| !without(disk)).collect()
}

/// Whether more than half of these voters are up.
pub(super) fn has_majority(voters: &BTreeSet<u64>, up: &BTreeSet<u64>) -> bool {
    voters.intersection(up).count() > voters.len() / 2
}

/// Whether a change waits for nodes that are down, perhaps for ever. Another change may take its place.
fn is_stuck(change: &MemberChange, found: &Found) -> bool {
    let next = target(&found.voters, change);
    change.joins.is_empty() && !(has_majority(&next, &found.up) && promoted(change).is_subset(&found.up))
}

/// The disks that get a vote and were members before.
fn promoted(change: &MemberChange) -> BTreeSet<u64> {
    change.votes.iter().filter(|(_, vote)| **vote).map(|(disk, _)| *disk).collect()
}

/// The nodes for which a change is not complete yet.
pub(super) fn pending(change: &MemberChange) -> Vec<u64> {
    let disks = change.joins.keys().chain(change.votes.keys()).chain(&change.leaves);
    let nodes: BTreeSet<u64> = disks.copied().map(node_of).collect();
    nodes.into_iter().collect()
}

/// The change for `request`.
///
/// # Errors
/// Why the change is impossible or not permitted.
pub(super) fn plan(request: &MembersRequest, key: &str, found: &Found) -> Result<Planned, Failure> {
    check_ids(request)?;
    let mut change = MemberChange { key: key.into(), ..MemberChange::default() };
    let mut confirm = None;
    if let Some(under_way) = found.members.change.as_ref().filter(|change| !is_stuck(change, found)) {
        cancel(request, under_way, &mut change)?;
    } else {
        request.add.iter().try_for_each(|node| add(node, found, &mut change))?;
        for node in &request.replace {
            confirm = replace(node, found, &mut change)?.or(confirm);
        }
        request.set.iter().try_for_each(|node| set(node, found, &mut change))?;
        for node in &request.remove {
            change.leaves.insert(found.disk(*node)?);
        }
    }
    let after = target(&found.voters, &change);
    if after.is_empty() {
        return refuse(Code::WouldLoseQuorum, "no voter would be left");
    }
    let up: BTreeSet<u64> = found.up.iter().chain(change.joins.keys()).copied().collect();
    if after != found.voters && !has_majority(&after, &up) {
        let (count, all) = (after.intersection(&up).count(), after.len());
        let what = format!("{count} of the {all} voters would be up after that, which is not a majority");
        return refuse(Code::WouldLoseQuorum, what)
            .map_err(|failure| failure.hint("bring back a node that is down first"));
    }
    let (before, after) = (voters(&found.voters), voters(&after));
    if after.tolerates < before.tolerates {
        let what = format!("{} instead of {} nodes could fail afterwards", after.tolerates, before.tolerates);
        confirm = Some(what);
    }
    Ok(Planned { change, before, after, confirm })
}

/// Refuses invalid and repeated ids, and a request without any.
fn check_ids(request: &MembersRequest) -> Result<(), Failure> {
    let added = request.add.iter().map(|node| node.id).chain(request.replace.iter().map(|node| node.id));
    let ids: Vec<u64> = added.chain(request.set.iter().map(|node| node.id)).chain(request.remove.clone()).collect();
    if ids.is_empty() {
        return refuse(Code::BadRequest, "no node is given");
    }
    let mut seen = BTreeSet::new();
    for id in ids {
        if id == 0 || id > u64::from(u32::MAX) {
            return refuse(
                Code::BadRequest,
                format!("{id} is not a node id, which is a number from 1 to {}", u32::MAX),
            );
        }
        if !seen.insert(id) {
            return refuse(Code::BadRequest, format!("node {id} is given twice"));
        }
    }
    Ok(())
}

impl Found {
    /// The disk of a member.
    fn disk(&self, node: u64) -> Result<u64, Failure> {
        let disk = self.disks.keys().copied().find(|disk| node_of(*disk) == node);
        disk.ok_or_else(|| {
            let nodes: BTreeSet<u64> = self.disks.keys().copied().map(node_of).collect();
            let nodes: Vec<String> = nodes.iter().map(u64::to_string).collect();
            Failure::new(Code::NodeNotFound, format!("the cluster has no node {node}; {UNCHANGED}"))
                .hint(format!("its nodes are {}", nodes.join(", ")))
        })
    }

    /// The id for the new disk of a node.
    fn next_disk(&self, node: u64) -> u64 {
        disk_of(node, self.members.disks.get(&node).copied().unwrap_or(0) + 1)
    }

    /// The address of a joining node: the given one, or the one that it announced.
    fn address(&self, node: u64, given: Option<&String>) -> Result<Option<String>, Failure> {
        let Some(given) = given else { return Ok(self.waiting.get(&node).cloned()) };
        let address = match parse_address(given) {
            Ok(address) => address,
            Err(why) => {
                return refuse(Code::BadRequest, format!("\"{}\" is not an address: {why}", given.escape_debug()));
            }
        };
        match self.disks.iter().find(|(disk, known)| **known == address && node_of(**disk) != node) {
            Some((disk, _)) => refuse(Code::NodeExists, format!("{address} is the address of node {}", node_of(*disk))),
            None => Ok(Some(address)),
        }
    }
}

fn add(node: &AddedNode, found: &Found, change: &mut MemberChange) -> Result<(), Failure> {
    let id = node.id;
    if found.disk(id).is_ok() {
        return refuse(Code::NodeExists, format!("node {id} is a member already"))
            .map_err(|failure| failure.hint(format!("if its disk is lost: ddb node replace {id}")));
    }
    let voter = match node.member {
        Member::Voter => true,
        Member::Replica => false,
        _ => return refuse(Code::BadRequest, "a node can only be added as voter or replica"),
    };
    let Some(address) = found.address(id, node.address.as_ref())? else {
        return refuse(Code::NodeUnfit, format!("node {id} is not waiting to join, and no address is given")).map_err(
            |failure| {
                let member = found.disks.values().next().map_or("URL", String::as_str);
                failure.hint(start_first(id, "http://HOST:PORT", member))
            },
        );
    };
    change.joins.insert(found.next_disk(id), JoiningNode { address, voter });
    Ok(())
}

/// Plans the replacement of a disk; returns what has to be confirmed.
fn replace(node: &ReplacedNode, found: &Found, change: &mut MemberChange) -> Result<Option<String>, Failure> {
    let old = found.disk(node.id)?;
    let address = found.address(node.id, node.address.as_ref())?;
    let address = address.unwrap_or_else(|| found.disks.get(&old).cloned().unwrap_or_default());
    let voter = found.voters.contains(&old);
    change.joins.insert(found.next_disk(node.id), JoiningNode { address, voter });
    change.leaves.insert(old);
    Ok(found.up.contains(&old).then(|| format!("node {} still answers, and its data would be lost", node.id)))
}

fn set(node: &SetNode, found: &Found, change: &mut MemberChange) -> Result<(), Failure> {
    let disk = found.disk(node.id)?;
    let vote = match node.member {
        Member::Voter => true,
        Member::Replica => false,
        _ => return refuse(Code::BadRequest, "a member can only become voter or replica"),
    };
    if vote && !found.up.contains(&disk) {
        return refuse(Code::NodeUnfit, format!("node {} does not answer, so it cannot get a vote", node.id))
            .map_err(|failure| failure.hint(format!("start it, or replace its disk: ddb node replace {}", node.id)));
    }
    change.votes.insert(disk, vote);
    Ok(())
}

/// Plans the end of the change in progress: a request does that if it only removes nodes that join or get a vote, or
/// takes that vote away.
fn cancel(request: &MembersRequest, under_way: &MemberChange, change: &mut MemberChange) -> Result<(), Failure> {
    let joining: BTreeSet<u64> = under_way.joins.keys().copied().map(node_of).collect();
    let promoted: BTreeMap<u64, u64> = promoted(under_way).into_iter().map(|disk| (node_of(disk), disk)).collect();
    let removes = request.remove.iter().all(|node| joining.contains(node) || promoted.contains_key(node));
    let demotes = request.set.iter().all(|set| set.member == Member::Replica && promoted.contains_key(&set.id));
    if removes && demotes && request.add.is_empty() && request.replace.is_empty() {
        let removed = request.remove.iter().filter_map(|node| promoted.get(node));
        change.leaves = under_way.joins.keys().chain(removed).copied().collect();
        change.votes = request.set.iter().filter_map(|set| Some((*promoted.get(&set.id)?, false))).collect();
        return Ok(());
    }
    let nodes: Vec<String> = joining.iter().chain(promoted.keys()).map(u64::to_string).collect();
    let hint = match nodes.first() {
        Some(node) => format!("ddb node list shows its progress; ddb node remove {node} cancels it"),
        None => "try again in a moment".into(),
    };
    refuse(Code::ChangeInProgress, "another change of the members is in progress").map_err(|failure| failure.hint(hint))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A cluster of these voters with their first disks, some of which are up.
    fn found(voters: &[u64], up: &[u64]) -> Found {
        Found {
            voters: voters.iter().copied().collect(),
            disks: voters.iter().map(|node| (*node, format!("http://n{node}:1"))).collect(),
            up: up.iter().copied().collect(),
            ..Found::default()
        }
    }

    fn request(json: &str) -> MembersRequest {
        serde_json::from_str(json).unwrap()
    }

    fn planned(json: &str, found: &Found) -> Result<(Vec<u64>, usize, bool), Code> {
        let planned = plan(&request(json), "k", found).map_err(|failure| failure.code)?;
        Ok((planned.after.voters, planned.after.tolerates, planned.confirm.is_some()))
    }

    #[test]
    fn a_lost_disk_is_replaced_by_one_with_an_id_of_its_own() {
        let mut found = found(&[1, 2, 3], &[1, 2]);
        let change = plan(&request(r#"{"replace":[{"id":3}]}"#), "k", &found).unwrap().change;
        let joining = JoiningNode { address: "http://n3:1".into(), voter: true };
        assert_eq!((change.joins, change.leaves), ([(disk_of(3, 1), joining)].into(), [3].into()));
        found.members.disks.insert(3, 1);
        let elsewhere = request(r#"{"replace":[{"id":3,"address":"http://new:1"}]}"#);
        let change = plan(&elsewhere, "k", &found).unwrap().change;
        assert_eq!(change.joins[&disk_of(3, 2)].address, "http://new:1");
    }

    #[test]
    fn what_may_fail_before_and_after_decides_whether_a_yes_is_needed() {
        let add = r#"{"add":[{"id":2,"address":"http://b:1"},{"id":3,"address":"http://c:1"}]}"#;
        for (json, voters, up, wanted) in [
            (add, vec![1], vec![1], Ok((vec![1, 2, 3], 1, false))),
            (r#"{"replace":[{"id":3}]}"#, vec![1, 2, 3], vec![1, 2], Ok((vec![1, 2, 3], 1, false))),
            (r#"{"replace":[{"id":3}]}"#, vec![1, 2, 3], vec![1, 2, 3], Ok((vec![1, 2, 3], 1, true))),
            (r#"{"remove":[3]}"#, vec![1, 2, 3], vec![1, 2, 3], Ok((vec![1, 2], 0, true))),
            (r#"{"remove":[4]}"#, vec![1, 2, 3, 4], vec![1, 2, 3, 4], Ok((vec![1, 2, 3], 1, false))),
            (r#"{"set":[{"id":2,"member":"replica"}]}"#, vec![1, 2], vec![1, 2], Ok((vec![1], 0, false))),
            // The voters that are up must remain a majority.
            (r#"{"remove":[2]}"#, vec![1, 2, 3], vec![1, 2], Err(Code::WouldLoseQuorum)),
            (r#"{"remove":[1]}"#, vec![1], vec![1], Err(Code::WouldLoseQuorum)),
            (r#"{"remove":[3]}"#, vec![1, 2, 3], vec![1, 2], Ok((vec![1, 2], 0, true))),
            (r#"{"remove":[7]}"#, vec![1, 2, 3], vec![1, 2, 3], Err(Code::NodeNotFound)),
            (r#"{"add":[{"id":1}]}"#, vec![1], vec![1], Err(Code::NodeExists)),
            (r#"{"add":[{"id":2}]}"#, vec![1], vec![1], Err(Code::NodeUnfit)),
            (r#"{"add":[{"id":2,"address":"http://n1:1"}]}"#, vec![1], vec![1], Err(Code::NodeExists)),
            (r#"{"add":[{"id":2,"address":"n1"}]}"#, vec![1], vec![1], Err(Code::BadRequest)),
            (r#"{"add":[{"id":4294967298,"address":"http://b:1"}]}"#, vec![1], vec![1], Err(Code::BadRequest)),
            (r#"{"remove":[2,2]}"#, vec![1, 2, 3], vec![1, 2, 3], Err(Code::BadRequest)),
            ("{}", vec![1], vec![1], Err(Code::BadRequest)),
        ] {
            assert_eq!(planned(json, &found(&voters, &up)), wanted, "{json} {voters:?} {up:?}");
        }
    }

    #[test]
    fn a_change_under_way_is_called_off_by_removing_who_joins_and_by_nothing_else() {
        let mut found = found(&[1, 2, 3], &[1, 2, 3]);
        found.waiting.insert(4, "http://n4:1".into());
        let change = plan(&request(r#"{"add":[{"id":4}]}"#), "k", &found).unwrap().change;
        found.members.change = Some(change);
        let called_off = plan(&request(r#"{"remove":[4]}"#), "l", &found).unwrap();
        assert_eq!((called_off.change.leaves, called_off.after.tolerates), ([disk_of(4, 1)].into(), 1));
        assert!(called_off.change.joins.is_empty() && called_off.confirm.is_none());
        for other in [r#"{"remove":[3]}"#, r#"{"replace":[{"id":3}]}"#] {
            assert_eq!(planned(other, &found), Err(Code::ChangeInProgress), "{other}");
        }
    }

    #[test]
    fn a_replica_gets_a_vote_only_if_it_answers_and_the_change_can_be_cancelled() {
        let mut found = found(&[1, 2, 3], &[1, 2, 3]);
        found.disks.insert(4, "http://n4:1".into());
        let promote = r#"{"set":[{"id":4,"member":"voter"}]}"#;
        assert_eq!(planned(promote, &found), Err(Code::NodeUnfit));
        found.up.insert(4);
        let change = plan(&request(promote), "k", &found).unwrap().change;
        assert_eq!(pending(&change), [4]);
        found.members.change = Some(change);
        assert_eq!(planned(r#"{"remove":[3]}"#, &found), Err(Code::ChangeInProgress));
        let cancelled = |json| plan(&request(json), "l", &found).unwrap().change;
        assert_eq!(cancelled(r#"{"remove":[4]}"#).leaves, [4].into());
        assert_eq!(cancelled(r#"{"set":[{"id":4,"member":"replica"}]}"#).votes, [(4, false)].into());
        // Once it is down, any other change takes the place of this one.
        found.up.remove(&4);
        for json in [r#"{"remove":[3]}"#, r#"{"replace":[{"id":4}]}"#, r#"{"remove":[4]}"#] {
            assert!(planned(json, &found).is_ok(), "{json}");
        }
    }

    #[test]
    fn a_change_that_waits_for_a_lost_node_does_not_prevent_its_replacement() {
        let mut found = found(&[1, 2, 3], &[1, 2, 3]);
        found.members.change = Some(plan(&request(r#"{"remove":[3]}"#), "k", &found).unwrap().change);
        let replace = r#"{"replace":[{"id":2}]}"#;
        assert_eq!(planned(replace, &found), Err(Code::ChangeInProgress));
        found.up.remove(&2);
        assert_eq!(planned(replace, &found), Ok((vec![1, 2, 3], 1, false)));
    }
}
