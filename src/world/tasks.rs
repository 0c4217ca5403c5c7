//! Type-erased spawning. tokio's task machinery is compiled again for each type of future or closure, which takes about
//! a tenth of the build unless they are boxed first.

use std::any::Any;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use tokio::task::{JoinError, JoinHandle};

use super::threads;

type AnyOutput = Box<dyn Any + Send>;
type AnyWork = Box<dyn FnOnce() -> AnyOutput + Send>;

/// The result of blocking work. Dropping the handle detaches the work.
pub struct BlockingHandle<T>(JoinHandle<AnyOutput>, PhantomData<fn() -> T>);

impl<T: 'static> Future for BlockingHandle<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(context).map_ok(|output| match output.downcast() {
            Ok(output) => *output,
            Err(_) => unreachable!("the handle has the output type of its work"),
        })
    }
}

/// Spawns a task without a result. Use `tokio::spawn` where one more allocation matters.
pub fn spawn(task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    #[inline(never)]
    fn spawn_boxed(task: BoxFuture<'static, ()>) -> JoinHandle<()> {
        tokio::spawn(task)
    }
    spawn_boxed(Box::pin(task))
}

/// Runs work that may block or take long, as [`threads::spawn_blocking`] does.
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> BlockingHandle<T> {
    #[inline(never)]
    fn spawn_boxed(work: AnyWork) -> JoinHandle<AnyOutput> {
        threads::spawn_blocking(work)
    }
    BlockingHandle(spawn_boxed(Box::new(|| Box::new(work()))), PhantomData)
}

/// Runs work that nobody waits for, as [`threads::spawn_low_priority`] does.
pub fn spawn_low_priority<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> BlockingHandle<T> {
    #[inline(never)]
    fn spawn_boxed(work: AnyWork) -> JoinHandle<AnyOutput> {
        threads::spawn_low_priority(work)
    }
    BlockingHandle(spawn_boxed(Box::new(|| Box::new(work()))), PhantomData)
}
