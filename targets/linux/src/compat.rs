//! A released constructor, which has to be in the crate of its type.

use crate::cluster::RealCluster;

/// Lets `targets` supply the released argument and error, which name every environment.
pub trait BuildFrom<Spec>: Sized {
    /// `targets::local::BuildError`.
    type Error;

    /// Implements [`RealCluster::build`].
    fn build_from(spec: Spec) -> Result<Self, Self::Error>;
}

impl RealCluster {
    /// Builds a cluster from a `targets::local::LocalSpec`. Its nodes do not run yet.
    ///
    /// # Errors
    /// What is missing and what to do; nothing is left behind but directories.
    pub fn build<Spec>(spec: Spec) -> Result<Self, <Self as BuildFrom<Spec>>::Error>
    where
        Self: BuildFrom<Spec>,
    {
        Self::build_from(spec)
    }
}
