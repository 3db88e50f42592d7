// Saves a rule without replacing another one. The API knows no renaming: it is a save and a delete.

import { alertRules, deleteAlertRule, saveAlertRule, type AlertRule } from "../api";

/** `own` has the names under which the edited rule is stored, also after a step that failed. */
export async function saveRule(rule: AlertRule, own: Set<string>): Promise<void> {
  const { name } = rule;
  // A browser resolves these names as steps of a path.
  if (["", ".", ".."].includes(name)) throw new Error(`a rule is named "${name}": give it a name`);
  if (!own.has(name) && (await alertRules()).rules.some((one) => one.rule.name === name)) {
    throw new Error(`another rule is named "${name}": choose another name`);
  }
  await saveAlertRule(rule);
  own.add(name);
  for (const old of own) {
    if (old === name) continue;
    await deleteAlertRule(old).catch((error: Error) => {
      throw new Error(
        `"${name}" is saved, but "${old}" still exists: save again. ${error.message}`,
      );
    });
    own.delete(old);
  }
}
