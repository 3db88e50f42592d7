// Alerts, their rules, and the preview of a rule.

import { get, send } from "./http";
import type { Schemas } from "./schema";

export type Alert = Schemas["Alert"];
export type AlertRule = Schemas["AlertRule"];
export type AlertRuleStatus = Schemas["AlertRuleStatus"];
export type AlertRulesAnswer = Schemas["AlertRulesAnswer"];

export function activeAlerts(signal?: AbortSignal): Promise<Schemas["AlertsAnswer"]> {
  return get("/api/v1/alerts", {}, signal);
}

export function alertHistory(
  limit: number,
  signal?: AbortSignal,
): Promise<Schemas["AlertHistoryAnswer"]> {
  return get("/api/v1/alerts/history", { limit }, signal);
}

export function alertRules(signal?: AbortSignal): Promise<AlertRulesAnswer> {
  return get("/api/v1/alerts/rules", {}, signal);
}

/** Replaces the rule of the same name. */
export function saveAlertRule(rule: AlertRule): Promise<AlertRule> {
  return send("put", "/api/v1/alerts/rules/{name}", { name: rule.name }, rule);
}

export async function deleteAlertRule(name: string): Promise<void> {
  await send("delete", "/api/v1/alerts/rules/{name}", { name });
}

export function previewAlertRule(
  request: Schemas["AlertPreviewRequest"],
  signal: AbortSignal,
): Promise<Schemas["AlertPreviewAnswer"]> {
  return send("post", "/api/v1/alerts/preview", {}, request, signal);
}
