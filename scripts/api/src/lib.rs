//! A downstream crate that uses everything that a release offered. `scripts/check-api` compiles it;
//! an error here means that a change breaks users. See `CONTRIBUTING.md`.

#![cfg(feature = "check")]
// The generated code is never run, and only its errors matter.
#![allow(warnings, clippy::all)]

use std::fmt::Debug;
use std::hash::Hash;
use std::marker::PhantomData;
use std::panic::{RefUnwindSafe, UnwindSafe};

/// Gives items a scope of their own.
macro_rules! item {
    ($($item:item)*) => { const _: () = { $($item)* }; };
}

/// A module exports these names.
macro_rules! paths {
    ($($module:ident)::+: $($name:ident)*) => {
        item!(use $($module)::+ as module; $(use module::$name as _;)*);
    };
}

/// A type implements these traits.
macro_rules! implements {
    ($type:ty: $($bounds:tt)+) => { item!(trait Has: $($bounds)+ {} impl Has for $type {}); };
}

/// References point to exactly these types. Two steps keep coercions out.
macro_rules! typed {
    ($($name:ident: $type:ty),*) => {
        $(let found = crate::type_of($name); let _: crate::PhantomData<$type> = found;)*
    };
}

fn type_of<T: ?Sized>(_: &T) -> PhantomData<T> {
    PhantomData
}

#[rustfmt::skip]
mod release_08b820c;
#[rustfmt::skip]
mod release_20e2451;
#[rustfmt::skip]
mod release_90f2098;
#[rustfmt::skip]
mod release_baeea1a;
#[rustfmt::skip]
mod release_af00062;
#[rustfmt::skip]
mod release_b30af06;
