//! Creates the environment of a statement: the tables and the functions.
//! Files, the network and settings cannot be accessed, because nothing that does so is
//! registered.

use std::sync::Arc;

use datafusion::common::{DFSchema, Result, ScalarValue, plan_err};
use datafusion::execution::disk_manager::{DiskManagerBuilder, DiskManagerMode};
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::execution::runtime_env::{RuntimeEnv, RuntimeEnvBuilder};
use datafusion::execution::session_state::SessionStateBuilder;
use datafusion::execution::{SessionStateDefaults, config::SessionConfig};
use datafusion::logical_expr::planner::{ExprPlanner, PlannerResult, RawFieldAccessExpr};
use datafusion::logical_expr::{Expr, GetFieldAccess};
use datafusion::optimizer::optimize_projections::OptimizeProjections;
use datafusion::optimizer::push_down_limit::PushDownLimit;
use datafusion::prelude::SessionContext;

use crate::columns::{KeyPlace, key_name};
use crate::json;
use crate::live_values::LiveValues;
use crate::memory::PlanMemory;

/// The context in which a statement is planned and run.
pub(crate) fn context(memory: &Arc<PlanMemory>) -> Result<SessionContext> {
    let mut config = SessionConfig::new()
        .with_target_partitions(1)
        .with_information_schema(false)
        .with_create_default_catalog_and_schema(true)
        .with_default_catalog_and_schema("needle", "public");
    config.options_mut().sql_parser.collect_spans = true;
    // The check includes the metadata of columns, which not every physical expression passes on.
    config.options_mut().execution.skip_physical_aggregate_schema_check = true;
    let mut scalar = SessionStateDefaults::default_scalar_functions();
    scalar.extend(json::functions().map(Arc::new));
    let mut planners: Vec<Arc<dyn ExprPlanner>> = vec![Arc::new(KeyPlanner)];
    planners.extend(SessionStateDefaults::default_expr_planners());
    let state = SessionStateBuilder::new()
        .with_config(config)
        .with_runtime_env(runtime(memory)?)
        .with_expr_planners(planners)
        .with_scalar_functions(scalar)
        .with_aggregate_functions(SessionStateDefaults::default_aggregate_functions())
        .with_window_functions(SessionStateDefaults::default_window_functions())
        .build();
    Ok(SessionContext::new_with_state(state))
}

/// The context of a plan of steps, which contains its functions and has its filters in place.
///
/// Most rules of the optimizer have nothing to do there, and `eliminate_outer_join` takes
/// exponential time: it copies the expressions of all columns into a filter that reads them.
pub(crate) fn context_of_steps(memory: &Arc<PlanMemory>) -> Result<SessionContext> {
    let config = SessionConfig::new().with_option_extension(LiveValues::new(memory.clone()));
    let state = SessionStateBuilder::new()
        .with_config(config.with_target_partitions(1))
        .with_runtime_env(runtime(memory)?)
        .with_optimizer_rules(vec![
            Arc::new(PushDownLimit::new()),
            Arc::new(OptimizeProjections::new()),
        ])
        .build();
    Ok(SessionContext::new_with_state(state))
}

/// The environment of running plans: bounded memory, and no files.
pub(crate) fn runtime(memory: &Arc<PlanMemory>) -> Result<Arc<RuntimeEnv>> {
    let disk = DiskManagerBuilder::default().with_mode(DiskManagerMode::Disabled);
    let runtime = RuntimeEnvBuilder::new()
        .with_memory_pool(memory.clone())
        .with_disk_manager_builder(disk)
        .build_arc()?;
    runtime.deregister_object_store(ObjectStoreUrl::local_filesystem().as_ref())?;
    Ok(runtime)
}

/// Translates `attributes['key']` into the column for that key, so that no other attribute is read.
#[derive(Debug)]
struct KeyPlanner;

impl ExprPlanner for KeyPlanner {
    fn plan_field_access(
        &self,
        access: RawFieldAccessExpr,
        schema: &DFSchema,
    ) -> Result<PlannerResult<RawFieldAccessExpr>> {
        let (
            Expr::Column(column),
            GetFieldAccess::NamedStructField { name: ScalarValue::Utf8(Some(key)) },
        ) = (&access.expr, &access.field_access)
        else {
            return Ok(PlannerResult::Original(access));
        };
        let place = match column.name.as_str() {
            "attributes" => KeyPlace::Attributes,
            "resource" => KeyPlace::Resource,
            _ => return Ok(PlannerResult::Original(access)),
        };
        let mut of_key = column.clone();
        of_key.name = key_name(place, key);
        if !schema.has_column(&of_key) {
            return plan_err!(
                "{} is only available in a SELECT from logs or spans: add it to that SELECT",
                of_key.name
            );
        }
        Ok(PlannerResult::Planned(Expr::Column(of_key)))
    }
}
