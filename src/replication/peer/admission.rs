//! Decides by the handshake whether another node is a peer.
//!
//! Each node's data directory has an instance id. A peer remembers the first instance that it has seen with the id of a
//! disk, and refuses any other. A node whose disk was erased has forgotten its votes and acknowledged writes, and must
//! not take part with the old disk's id.

use http::HeaderMap;

use super::addresses::NonMember;
use super::dial::{Dialer, Greeted};
use super::handshake::Hello;
use crate::members::node_of;
use ddb_model::{Code, Failure};
use ddb_mutants::{Mutant, on};

/// The hint to a node that belongs to the cluster from before a recovery.
pub(super) const RECOVERED: &str = "ddb recover has continued with the data of one node";

/// The beginning of the commands that add a node to a cluster.
pub(super) const TAKES_IN: &str = "ddb node ";

/// The beginning of the command that has to come first if no majority is left.
pub(super) const RECOVERS: &str = "ddb recover --";

/// The hint to a node that finds a new cluster of one in the place of a member.
pub(super) const FORMED_ANEW: &str = "this node has formed a cluster of its own";

impl Dialer {
    /// Identifies another node by its headers.
    pub(crate) fn check(&self, headers: &HeaderMap) -> Result<Greeted, Failure> {
        let refuse = |why: String| Err(Failure::new(Code::Forbidden, why));
        let Some(hello) = Hello::read(headers) else {
            return refuse("this route is for the nodes of the cluster".into());
        };
        let (id, node) = (hello.id, node_of(hello.id));
        self.answer_startup_probe(&hello)?;
        self.check_cluster(&hello)?;
        let (knows, least) = (hello.knows, self.least_edition());
        if knows.edition < least {
            let why = format!(
                "node {} needs edition {least}, and the release of node {node} knows editions up to {}; start a newer \
                 release there, its data stays as it is",
                node_of(self.id()),
                knows.edition
            );
            self.complain_of(id, &why);
            return refuse(why);
        }
        self.check_disk(&hello)?;
        match self.directory.know_peer(id, &hello.instance) {
            Ok(true) => {
                self.note_probe(&hello);
                let knows = self.knows.common(knows);
                self.met.lock().insert(id, knows);
                let moved = hello.address.iter().filter(|_| !on(Mutant::MoveUnnoticed));
                moved.for_each(|address| self.book.learn_address(id, address));
                Ok(Greeted { id, knows, moves: self.book.moves(id) })
            }
            Ok(false) => {
                let why = format!(
                    "node {node} comes with another data directory than before: is its disk mounted? One that lost its \
                     data cannot take part; put its directory back"
                );
                self.complain_of(id, &why);
                refuse(why)
            }
            Err(e) => Err(Failure::internal(format!("cannot remember peer {node}: {e}"))),
        }
    }

    /// Refuses nodes of other clusters.
    fn check_cluster(&self, hello: &Hello) -> Result<(), Failure> {
        let refuse = |why: String| Err(Failure::new(Code::Forbidden, why));
        let node = node_of(hello.id);
        let note_other = || {
            self.book.record_contact(NonMember::OfOtherCluster, node, hello.address.as_deref().unwrap_or_default());
        };
        if hello.cluster != self.cluster {
            let why = format!("cluster \"{}\" is not \"{}\"", hello.cluster.escape_debug(), self.cluster);
            if !hello.waits {
                note_other();
                self.complain_of(hello.id, &format!("node {node} has the data of another cluster: {why}"));
            }
            return refuse(why);
        }
        let same = hello.cluster_id.as_ref().and_then(|peers| {
            // A node with data may add one without data, whatever that one's configuration says.
            self.book.is_cluster(peers).or(self.waits().then_some(true))
        });
        if same == Some(false) {
            note_other();
            let why = format!("node {node} has the data of another cluster, which is called \"{}\" too", self.cluster);
            self.complain_of(hello.id, &why);
            return Err(Failure {
                hint: self.note_split(hello).map(String::from),
                ..Failure::new(Code::Forbidden, why)
            });
        }
        let known = same == Some(true) || self.book.knows(hello.id) || hello.waits && self.takes_in();
        // An empty node that replaces another one has the id of its first disk until it is added.
        let is_replacement = hello.waits && self.takes_in() || self.waits() && same.is_some() && !hello.waits;
        if !known || hello.id == self.id() && !is_replacement {
            return refuse(format!("node {node} is not a peer of node {}", node_of(self.id())));
        }
        Ok(())
    }

    /// Refuses removed disks, and disks without data that were not added yet.
    fn check_disk(&self, hello: &Hello) -> Result<(), Failure> {
        let node = node_of(hello.id);
        let known = self.directory.is_peer(hello.id, &hello.instance);
        // Until it is added, a node without data uses the id of its first disk.
        if !hello.waits && known != Some(false) && self.book.is_removed(hello.id) && !on(Mutant::RemovedLetIn) {
            let why =
                format!("this disk of node {node} was removed from the cluster or replaced; its files are left alone");
            let refusal = Failure::new(Code::NodeNotFound, why);
            self.note_split(hello);
            let is_left_behind = self.book.is_from_before(hello.cluster_id.as_deref());
            return Err(if is_left_behind { refusal.hint(RECOVERED) } else { refusal });
        }
        if !hello.waits || !self.takes_in() || on(Mutant::IdTwice) {
            return Ok(());
        }
        if known == Some(true) {
            // It took part in forming the cluster, and receives its data now.
            return Ok(());
        }
        let address = hello.address.as_deref().unwrap_or_default();
        self.book.record_contact(NonMember::Waiting, node, address);
        let (why, command) = if let Some(command) = self.recovery_command() {
            let own = node_of(self.id());
            let why = format!(
                "node {node} comes with another data directory than before, and most disks are empty: are they mounted? \
                 If they are lost, stop node {own}, which has data, and run on its machine: {command}"
            );
            (why, command)
        } else if self.book.has_member(node) {
            let why = format!(
                "node {node} comes with another data directory than before, an empty one: is its disk mounted? If it is \
                 lost, run: ddb node replace {node}"
            );
            (why, format!("{TAKES_IN}replace {node}"))
        } else {
            let why = format!("node {node} has no data and is not a member; to add it, run: ddb node add {node}");
            (why, format!("{TAKES_IN}add {node}"))
        };
        if known == Some(false) {
            self.complain_of(hello.id, &why);
        }
        Err(Failure::new(Code::Forbidden, why).hint(command))
    }

    /// Notes a refused node that takes this one for a member of its own cluster; returns the hint that tells it so.
    fn note_split(&self, hello: &Hello) -> Option<&'static str> {
        let address = hello.address.as_ref().filter(|_| hello.expects == Some(node_of(self.id())) && !hello.waits)?;
        let record = |kind| self.book.record_contact(kind, node_of(hello.id), address);
        if self.book.is_removed(hello.id) && self.book.is_from_before(hello.cluster_id.as_deref()) {
            if hello.has_leader {
                record(NonMember::LeftBehind);
            }
            return Some(RECOVERED);
        }
        self.book.is_alone().then(|| record(NonMember::Claimant)).map(|()| FORMED_ANEW)
    }
}
