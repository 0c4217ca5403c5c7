//! Fail points: named places at which a test ends the process or makes the disk fail. Releases ignore them.

use std::io;

/// Marks a step that must be durable. The process ends here, or the step fails, if the environment variable
/// `FAILPOINTS` says so: `log-sync=5*off->return(abort)`; `return(EIO)` and `return(ENOSPC)` fail.
///
/// # Errors
/// The one requested by `FAILPOINTS`.
#[cfg(any(feature = "failpoints", debug_assertions))]
pub fn fail_point(point: &str) -> io::Result<()> {
    static SETUP: std::sync::Once = std::sync::Once::new();
    SETUP.call_once(|| std::mem::forget(fail::FailScenario::setup()));
    let told = |what: Option<String>| match what.as_deref() {
        Some("abort") => {
            // Written directly: log lines are lost when the process aborts.
            let _ = io::Write::write_fmt(&mut io::stderr(), format_args!("ends at {point}\n"));
            std::process::abort()
        }
        Some("ENOSPC") => io::ErrorKind::StorageFull.into(),
        _ => io::Error::other(format!("told to fail at {point}")),
    };
    fail::eval(point, told).map_or(Ok(()), Err)
}

/// Does nothing in this build.
///
/// # Errors
/// None.
#[cfg(not(any(feature = "failpoints", debug_assertions)))]
#[inline]
pub fn fail_point(_point: &str) -> io::Result<()> {
    Ok(())
}
