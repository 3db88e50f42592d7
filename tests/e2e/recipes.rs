//! Runs the recipes of the manual, and follows the note of a search that finds nothing.

use needle_test_support::recipes;

use crate::harness::{Server, repository, stdout_of};

#[test]
fn the_recipes_of_the_manual_have_their_results() {
    let server = Server::start();
    recipes::send(&server.url());
    recipes::check(&server.url());
    server.flush();
    recipes::check(&server.url());
    recipes::check_command_line(&server.url());
}

#[test]
fn the_recipes_in_sql_have_their_results() {
    const RESULTS: [&str; 4] = [
        "11,2",
        "h1,order paid,PT15S\nh2,scan of users took 12 ms,PT10S\n\
         h2,scan of users took 18 ms,PT10S",
        "fraud,\"[\"\"check\"\"]\"\nledger,\"[\"\"SELECT\"\",\"\"book\"\"]\"\n\
         web,\"[\"\"GET /cart\"\",\"\"POST /checkout\"\",\"\"call ledger\"\",\"\"call mailer\"\"]\"",
        "SELECT,6\nPOST /checkout,2\nother,7",
    ];
    let server = Server::start();
    recipes::send(&server.url());
    let page = std::fs::read_to_string(repository().join("docs/recipes.md")).unwrap();
    let block = page.split("```sql\n").nth(1).unwrap().split("```").next().unwrap();
    let statements = Vec::from_iter(block.trim().split("\n\n"));
    assert_eq!(statements.len(), RESULTS.len());
    for (statement, rows) in statements.into_iter().zip(RESULTS) {
        let printed = stdout_of(&server.cli(&["sql", "-o", "csv", "--", statement]));
        assert_eq!(printed.trim().split_once('\n').unwrap().1, rows, "{statement}");
    }
}

#[test]
fn conditions_on_different_records_of_a_request_get_a_query_that_finds_them() {
    let server = Server::start();
    recipes::send(&server.url());
    let suggested = |query: &str| {
        let answer = server.get("/api/v1/search", &[("q", query)]).expect(200);
        assert_eq!(answer["records"].as_array().unwrap().len(), 0, "{query}");
        let notes = answer["notes"].as_array().cloned().unwrap_or_default();
        let note =
            notes.iter().find_map(|note| note.as_str().filter(|note| note.contains("| where")))?;
        note.split('`').nth(1).map(str::to_owned)
    };
    let query = suggested("tier:free service:mailer bounced").unwrap();
    assert_eq!(query, "tier:free | where journey(service:mailer bounced)");
    assert_eq!(server.search(&query).len(), 1);
    let three = suggested("bounced AND name:check (tier:free OR tier:trial)").unwrap();
    assert_eq!(three, "bounced | where journey(name:check) journey(tier:free OR tier:trial)");
    let misspelled = server.get("/api/v1/search", &[("q", "| where -journey(teir:x)")]).expect(200);
    assert!(misspelled["notes"].to_string().contains("did you mean `tier`?"), "{misspelled}");
    assert_eq!(suggested("tier:paid bounced"), None, "they are in different requests");
    assert_eq!(suggested("tier:free nowhere"), None, "one of them matches nothing");
}
