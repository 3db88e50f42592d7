//! Tests the answers that consist of several queries.
