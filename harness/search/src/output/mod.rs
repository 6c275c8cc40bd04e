//! The results of hunts as text, JSON and pages.

mod fault_points;
pub mod matrix;
pub mod matrix_coverage;
pub(crate) mod pages;
pub mod reported;
pub mod summary;
