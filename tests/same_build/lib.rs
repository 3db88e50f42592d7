//! Lets `make test IN=storage` reuse the dependencies that `make test` has built.
//!
//! With `lto = "off"`, Cargo builds a crate differently if only macros use it
//! (`core/compiler/lto.rs` of Cargo), and then builds all that depends on it again. This empty
//! crate uses those crates that the program uses, and the libraries use only through macros.

use anyhow as _;
use strsim as _;
use unicode_ident as _;
