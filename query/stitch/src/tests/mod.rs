//! Tests of whole journeys: built by hand, collected from an index in memory, and stitched.

mod access_lines;
mod alternatives;
mod annotations;
mod clocks_and_paths;
mod collecting;
mod failures;
mod joined_ids;
mod labels;
mod limit;
mod logs_alone;
mod placing;
mod properties;
mod trees;
mod visits;
mod weak_ids;
