//! Implements version 1 of the API: its parameters and handlers. `needle_api` has the types of the
//! answers.

mod aggregate;
mod alert_rules;
pub(crate) mod alerts;
mod boards;
mod call;
mod cluster;
mod combined;
mod compare;
mod compare_plan;
mod context;
mod delete;
mod describe;
mod errors;
mod fields;
pub(crate) mod flush;
mod formats;
mod histogram;
mod ids;
mod ids_in_text;
mod journey;
mod journeys;
mod latency;
mod logs;
pub(crate) mod parameters;
mod patterns;
mod releases;
pub(crate) mod response;
mod saved;
mod search;
mod services;
mod services_calls;
mod services_graph;
mod session;
mod sql;
mod stated_calls;
mod status;
mod suggestions;
pub(super) mod table;
mod tail;
mod time_spent;
mod ui_settings;
mod usage;
mod why;

use utoipa_axum::routes;

use crate::access::Access::{Admin, Read};
use crate::access::Routes;

/// Adds the routes of this version.
pub(crate) fn routes(routes: Routes) -> Routes {
    routes
        .route(Read, routes!(search::search))
        .route(Read, routes!(search::count))
        .route(Read, routes!(suggestions::suggestions))
        .route(Read, routes!(aggregate::aggregate))
        .route(Read, routes!(describe::describe))
        .route(Read, routes!(histogram::histogram))
        .route(Read, routes!(latency::latency))
        .route(Read, routes!(fields::fields))
        .route(Read, routes!(fields::values))
        .route(Read, routes!(fields::facets))
        .route(Read, routes!(patterns::patterns))
        .route(Read, routes!(compare::compare))
        .route(Read, routes!(journeys::journeys))
        .route(Read, routes!(journeys::journey_counts))
        .route(Read, routes!(time_spent::time_spent))
        .route(Read, routes!(ids::ids))
        .route(Read, routes!(journey::journey))
        .route(Read, routes!(journey::skeleton))
        .route(Read, routes!(services::services))
        .route(Read, routes!(services_graph::graph))
        .route(Read, routes!(services_calls::calls))
        .route(Read, routes!(why::why))
        .route(Read, routes!(errors::errors))
        .route(Read, routes!(releases::releases))
        .route(Read, routes!(context::context))
        .route(Read, routes!(combined::combined_query))
        .route(Read, routes!(compare_plan::compare_plan))
        .route(Read, routes!(ids_in_text::ids_in_text))
        .route(Read, routes!(journey::diff::journey_diff))
        .route(Read, routes!(journey::export::export))
        .route(Read, routes!(ui_settings::ui_settings))
        .route(Read, routes!(boards::list_boards))
        .route(Read, routes!(boards::save_board, boards::remove_board))
        .route(Read, routes!(sql::sql))
        .route(Read, routes!(tail::tail))
        .route(Read, routes!(status::status))
        .route(Read, routes!(usage::usage))
        .route(Read, routes!(formats::list))
        .route(Read, routes!(formats::preview))
        .route(Read, routes!(stated_calls::list))
        .route(Read, routes!(cluster::cluster))
        .route(Read, routes!(saved::list))
        .route(Read, routes!(saved::save, saved::remove))
        .route(Read, routes!(alerts::alerts))
        .route(Read, routes!(alerts::history))
        .route(Read, routes!(alert_rules::list))
        .route(Read, routes!(alert_rules::preview))
        .route(Read, routes!(alert_rules::save, alert_rules::remove))
        .route(Admin, routes!(delete::delete))
        .route(Admin, routes!(delete::retention, delete::confirm_retention))
        .route(Admin, routes!(formats::save))
        .route(Admin, routes!(stated_calls::save, stated_calls::remove))
        .route(Admin, routes!(flush::flush))
        .describe(routes!(logs::import_logs))
        .describe(routes!(
            session::session,
            session::sign_in,
            session::change_tenant,
            session::sign_out
        ))
        .describe(routes!(session::confirm_login))
        .describe(routes!(session::begin_oidc))
        .describe(routes!(session::finish_oidc))
}
