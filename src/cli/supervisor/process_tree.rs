//! The descendants of this process, read from `/proc`. Without that file system none are found.

use std::collections::HashMap;
use std::fs;

use rustix::process::{Pid, WaitId, WaitIdOptions, WaitOptions, getpid, waitid, waitpid};

/// A process, as `/proc/PID/stat` describes it.
pub(super) struct Process {
    pub(super) pid: Pid,
    pub(super) name: String,
    parent: Option<Pid>,
    pub(super) group: Option<Pid>,
    is_zombie: bool,
}

impl Process {
    fn read(pid: Pid) -> Option<Process> {
        let stat = fs::read(format!("/proc/{}/stat", pid.as_raw_nonzero())).ok()?;
        let stat = String::from_utf8_lossy(&stat);
        let (name, fields) = stat.split_once('(')?.1.rsplit_once(") ")?;
        let fields: Vec<&str> = fields.split(' ').collect();
        let (threads, state) = (*fields.get(17)?, fields[0]);
        // The main thread may end before the others.
        let is_zombie = matches!(state, "Z" | "X") && matches!(threads, "0" | "1");
        Some(Process { pid, name: name.into(), parent: parse_pid(fields[1]), group: parse_pid(fields[2]), is_zombie })
    }

    fn has_variable(&self, name: &str) -> bool {
        let variables = fs::read(format!("/proc/{}/environ", self.pid.as_raw_nonzero())).unwrap_or_default();
        variables.split(|byte| *byte == 0).any(|entry| entry.starts_with(name.as_bytes()))
    }
}

fn parse_pid(text: &str) -> Option<Pid> {
    Pid::from_raw(text.parse().ok().filter(|pid| *pid > 0)?)
}

fn all_processes() -> impl Iterator<Item = Process> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| Process::read(parse_pid(entry.file_name().to_str()?)?))
}

/// Whether a process descends from this one.
pub(super) fn is_descendant(pid: Pid) -> bool {
    std::iter::successors(Some(pid), |pid| Process::read(*pid)?.parent).skip(1).any(|ancestor| ancestor == getpid())
}

/// The processes that are started from now on.
pub(super) struct ProcessTree {
    /// Descendants from before `exec`, such as the `tee` of `ddb lock … > >(tee log)`.
    inherited: Vec<Pid>,
}

impl ProcessTree {
    /// Makes this process the parent of its orphaned descendants, so that none can leave the tree.
    pub(super) fn new() -> ProcessTree {
        // If the system refuses, orphans are found only by their variable.
        #[cfg(target_os = "linux")]
        let _ = rustix::process::set_child_subreaper(Some(getpid()));
        let has_children =
            waitid(WaitId::All, WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT).is_ok();
        let pids = has_children.then(all_processes).into_iter().flatten().map(|process| process.pid);
        ProcessTree { inherited: pids.filter(|pid| is_descendant(*pid)).collect() }
    }

    /// The descendants that have not ended, parents first, and other processes that have the variable `marker`.
    pub(super) fn running(&self, marker: &str) -> Vec<Process> {
        let mut children: HashMap<Option<Pid>, Vec<Process>> = HashMap::new();
        for process in all_processes().filter(|process| !self.inherited.contains(&process.pid)) {
            children.entry(process.parent).or_default().push(process);
        }
        let (mut found, mut parents) = (Vec::new(), vec![getpid()]);
        while let Some(parent) = parents.pop() {
            let own = children.remove(&Some(parent)).unwrap_or_default();
            parents.extend(own.iter().map(|process| process.pid));
            found.extend(own);
        }
        found.extend(children.into_values().flatten().filter(|process| process.has_variable(marker)));
        found.retain(|process| !process.is_zombie);
        found
    }
}

/// Reaps the children that have ended, except those that are waited for elsewhere.
pub(super) fn reap_children(except: &[Option<Pid>]) {
    for process in all_processes() {
        if process.is_zombie && process.parent == Some(getpid()) && !except.contains(&Some(process.pid)) {
            // Its exit code matters to nobody.
            let _ = waitpid(Some(process.pid), WaitOptions::NOHANG);
        }
    }
}
