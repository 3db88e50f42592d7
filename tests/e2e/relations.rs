//! Compares random steps and relations with the answers of `/api/v1/journey/{id}`.

use needle_test_support::campaign;
use needle_test_support::relations::{Shop, check};

use crate::harness::Server;

/// `SEED` and `QUERIES` choose other and more queries.
#[test]
fn relations_see_the_journeys_of_the_api_in_memory_and_in_shards() {
    let (seed, count) = (campaign::number("SEED").unwrap_or(1), campaign::number("QUERIES"));
    let (server, shop, count) = (Server::start(), Shop::of(seed, 24), count.unwrap_or(30));
    (0..2).for_each(|part| shop.send(&server.otlp_http(), part, 2));
    check(&server.url(), &shop, 2 * seed, count);
    server.flush();
    check(&server.url(), &shop, 2 * seed + 1, count);
}
