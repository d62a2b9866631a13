//! The standard library's locks, without poisoning.
//!
//! The engine catches the panic of one reconcile and goes on. A poisoned lock would spread that panic to every other
//! CronJob. Unlike those of `parking_lot`, these locks keep the public types that hold them `RefUnwindSafe`.

use std::sync::{self, MutexGuard, PoisonError, RwLockReadGuard, RwLockWriteGuard};

#[derive(Debug, Default)]
pub(crate) struct Mutex<T>(sync::Mutex<T>);

impl<T> Mutex<T> {
    pub(crate) const fn new(value: T) -> Self {
        Self(sync::Mutex::new(value))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, T> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn get_mut(&mut self) -> &mut T {
        self.0.get_mut().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Debug, Default)]
pub(crate) struct RwLock<T>(sync::RwLock<T>);

impl<T> RwLock<T> {
    pub(crate) const fn new(value: T) -> Self {
        Self(sync::RwLock::new(value))
    }

    pub(crate) fn read(&self) -> RwLockReadGuard<'_, T> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn write(&self) -> RwLockWriteGuard<'_, T> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::panic::catch_unwind;

    use super::*;

    #[test]
    fn a_lock_can_be_taken_after_its_holder_has_panicked() {
        let (mutex, rw_lock) = (Mutex::new(0), RwLock::new(0));
        let result = catch_unwind(|| {
            let (mut first, mut second) = (mutex.lock(), rw_lock.write());
            (*first, *second) = (1, 2);
            panic!("while both are held");
        });
        assert!(result.is_err());
        assert_eq!((*mutex.lock(), *rw_lock.read()), (1, 2));
    }
}
