//! Threads for work that waits: for a pipe, a host or a container.

use std::io;
use std::panic::resume_unwind;
use std::thread::{Builder, ScopedJoinHandle};

/// Starts a thread that nobody waits for.
///
/// # Errors
/// The system gives no more threads.
pub fn try_spawn(name: &str, work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    spawn_boxed(name, Box::new(work))
}

/// Not generic, so that starting a thread is compiled once.
fn spawn_boxed(name: &str, work: Box<dyn FnOnce() + Send>) -> io::Result<()> {
    Builder::new().name(name.to_owned()).spawn(work).map(drop)
}

/// Starts a thread that nobody waits for. It panics where [`try_spawn`] fails.
pub fn spawn<T>(name: &str, work: impl FnOnce() -> T + Send + 'static) {
    try_spawn(name, || drop(work())).expect("the system gives another thread");
}

/// Does something with all items at the same time, and gives the results in their order. A panic
/// is handed on when all others have ended.
pub fn at_once<T: Send, R: Send>(items: Vec<T>, act: impl Fn(T) -> R + Sync) -> Vec<R> {
    let act = &act;
    std::thread::scope(|scope| {
        let threads: Vec<_> =
            items.into_iter().map(|item| scope.spawn(move || act(item))).collect();
        // The scope alone does not wait until a thread has left the process, and only a process
        // with one thread can enter a user namespace.
        let joined = threads.into_iter().map(ScopedJoinHandle::join);
        joined.map(|result| result.unwrap_or_else(|panic| resume_unwind(panic))).collect()
    })
}

/// The message of a panic, if it is text.
pub fn panic_message(payload: &(dyn std::any::Any + Send)) -> Option<&str> {
    payload.downcast_ref::<String>().map(String::as_str).or_else(|| payload.downcast_ref().copied())
}

#[cfg(test)]
mod tests {
    use super::at_once;
    use std::sync::Barrier;

    #[test]
    fn all_work_at_the_same_time_and_answer_in_order() {
        let all_have_begun = Barrier::new(3);
        let doubled = at_once(vec![1, 2, 3], |item| {
            all_have_begun.wait();
            item * 2
        });
        assert_eq!(doubled, [2, 4, 6]);
    }
}
