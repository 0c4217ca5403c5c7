//! Decides whether a user or a token has the right for a read or a write.

use std::collections::{BTreeSet, VecDeque};

use super::access_control::{DEEPEST, roles};
use crate::{AccessControl, AccessStep, Actor, Need, Principal, Reason, Right, TableRight, Write};

impl AccessControl {
    /// Whether there is any table, existing or not, that `who` may write to.
    pub fn may_write_any(&self, who: &Principal) -> bool {
        let mut rights = who.user().map(|user| self.rights_of(user)).unwrap_or_default();
        if let Principal::Token(token) = who {
            rights.extend(token.rights.iter().flat_map(|right| match right {
                Right::As(other) => self.rights_of(other),
                right => [right.clone()].into(),
            }));
        }
        let rights = rights.iter().map(|right| if let Right::InDatabase(_, inner) = right { &**inner } else { right });
        let patterns = rights.filter_map(|right| if let Right::Table(_, name) = right { Some(&**name) } else { None });
        patterns.chain(["%"]).any(|name| self.allows(who, Need::Table(TableRight::Insert, name)))
    }

    /// Whether a principal has the right for `need`.
    pub fn allows(&self, who: &Principal, need: Need<'_>) -> bool {
        match (who, need) {
            (Principal::Trusted, _) => true,
            (_, Need::Own(_)) if self.database.is_some() => false,
            (Principal::User(user), Need::Own(own)) if user == own => true,
            // Otherwise a token with only some rights of its user could grant itself the others.
            (Principal::Token(token), Need::Own(own)) if token.user == own => {
                token.rights.contains(&Right::As(own.into()))
                    || self.edition.admin_token_owns_account() && self.allows(who, Need::Admin)
            }
            (_, Need::Own(_)) => self.allows(who, Need::Admin),
            (Principal::User(user), _) => self.user_may(user, need, 0),
            (Principal::Token(token), _) => {
                let depth = usize::from(!self.edition.limits_role_chains());
                let covers = |right: &Right| match right {
                    Right::As(other) => self.user_may(other, need, depth),
                    right => self.covers(right, need),
                };
                self.user_may(&token.user, need, 0) && token.rights.iter().any(covers)
            }
        }
    }

    pub(super) fn user_may(&self, user: &str, need: Need<'_>, depth: usize) -> bool {
        self.any_right(user, depth, |right| self.covers(right, need))
    }

    fn covers(&self, right: &Right, need: Need<'_>) -> bool {
        self.database.as_ref().map_or_else(|| right.covers(need), |database| right.covers_in(database, need))
    }

    /// Checks that an actor has any right in a named database, which need not exist. A refusal names `wanted`.
    ///
    /// # Errors
    /// As for `check`.
    pub fn check_any_right_in(&self, database: &str, actor: &Actor, wanted: Option<Need<'_>>) -> Result<(), Reason> {
        let who = self.principal(actor).ok_or_else(|| Reason::unknown(actor))?;
        let Some(user) = who.user() else { return Ok(()) };
        let has_any = |user: &str| self.any_right(user, 0, |right| right.applies_to(database));
        let passes_on =
            |right: &Right| if let Right::As(role) = right { has_any(role) } else { right.applies_to(database) };
        let right = || wanted.map_or_else(|| format!("{database}/read"), |need| format!("{database}/{need}"));
        match &who {
            _ if !has_any(user) => Err(Reason::UserLacks { user: user.into(), right: right() }),
            Principal::Token(token) if !token.rights.iter().any(passes_on) => {
                Err(Reason::TokenLacks { token: token.name.clone(), right: right() })
            }
            _ => Ok(()),
        }
    }

    /// Whether a right of a user or its roles passes a test. Each role is visited once, by its shortest chain.
    pub(super) fn any_right(&self, user: &str, depth: usize, mut test: impl FnMut(&Right) -> bool) -> bool {
        let (mut first, mut queue, mut seen) = (Some((user, depth)), VecDeque::new(), BTreeSet::new());
        while let Some((name, depth)) = first.take().or_else(|| queue.pop_front()) {
            let Some(user) = self.users.get(name) else { continue };
            if user.rights.iter().any(|right| !matches!(right, Right::As(_)) && test(right)) {
                return true;
            }
            let unseen = roles(&user.rights).filter(|role| depth < DEEPEST && seen.insert(*role));
            queue.extend(unseen.map(|role| (role.as_str(), depth + 1)));
        }
        false
    }

    /// Checks that an actor has a right, even if logins are off.
    ///
    /// # Errors
    /// The login is missing or invalid, or a right is missing.
    pub fn check(&self, actor: &Actor, need: Need<'_>) -> Result<(), Reason> {
        let Some(who) = self.principal(actor) else { return Err(Reason::unknown(actor)) };
        self.check_for(&who, need)
    }

    /// The same for an identified actor.
    ///
    /// # Errors
    /// A right is missing.
    pub fn check_for(&self, who: &Principal, need: Need<'_>) -> Result<(), Reason> {
        if self.allows(who, need) {
            return Ok(());
        }
        let right = match &self.database {
            Some(database) if need.is_of_database() => format!("{database}/{need}"),
            _ => need.to_string(),
        };
        Err(match who {
            Principal::Token(token) if self.user_may(&token.user, need, 0) => {
                Reason::TokenLacks { token: token.name.clone(), right }
            }
            who => Reason::UserLacks { user: who.user().unwrap_or_default().into(), right },
        })
    }

    /// Checks that an actor has all rights for a write, even if logins are off.
    ///
    /// # Errors
    /// As for `check`.
    pub fn check_write(&self, actor: &Actor, write: &Write) -> Result<(), Reason> {
        let Some(who) = self.principal(actor) else { return Err(Reason::unknown(actor)) };
        if let (Write::Access(AccessStep::EndToken { digest }), Actor::Token(own)) = (write, actor)
            && digest == own
        {
            return Ok(());
        }
        self.check_write_for(&who, write)
    }

    /// The same for an identified actor.
    ///
    /// # Errors
    /// A right is missing.
    pub fn check_write_for(&self, who: &Principal, write: &Write) -> Result<(), Reason> {
        if *who == Principal::Trusted {
            return Ok(());
        }
        if let Some(header) = write.script().and_then(crate::Script::header) {
            return header.rights.needs().try_for_each(|need| self.check_for(who, need));
        }
        let mut last = None;
        write.each_need(&mut |need| {
            if last == Some(need) {
                return Ok(());
            }
            last = Some(need);
            self.check_for(who, need)
        })
    }

    /// Whether an actor may read a table, as everybody may while logins are not required.
    pub fn may_read(&self, actor: &Actor, table: &str) -> bool {
        !self.is_on() || self.principal(actor).is_some_and(|who| self.may_see(&who, table))
    }

    /// Whether a principal may know that a table exists.
    pub fn may_see(&self, who: &Principal, table: &str) -> bool {
        self.allows(who, Need::Table(TableRight::Read, table))
    }
}
