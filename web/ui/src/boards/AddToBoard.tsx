// Makes a panel of the query on Explore.

import { useNavigate } from "@tanstack/react-router";
import { useState } from "react";
import { boards, isSame, NEW_BOARD, saveBoard, type Named, type Panel } from "../api";
import { lacksBuckets } from "../charts/buckets";
import { Icon } from "../design/Icon";
import { followsRange, tableQuery } from "../explore/table";
import { recordsPart } from "../query/edit";
import { useScope, type Scope } from "../scope/ScopeProvider";
import { RoleField, useRoleChoice } from "../session/RoleField";
import { visibleText } from "../text/visible";
import { NAME_TAKEN, NameField } from "./FormDialog";
import { PanelDialog } from "./PanelDialog";
import { linkTo, useBoards } from "./useBoards";

export function AddToBoard({ view }: { view: string }) {
  const scope = useScope();
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button type="button" className="button" title="Add to board" onClick={() => setOpen(true)}>
        <Icon name="board" />
        <span className="max-lg:sr-only">Add to board</span>
      </button>
      {isOpen && <AddDialog panel={panelOf(scope, view)} onClose={() => setOpen(false)} />}
    </>
  );
}

/** The panel that comes closest to what a view of Explore shows. */
function panelOf(scope: Scope, view: string): Panel {
  const records = recordsPart(scope.query);
  if (view === "patterns") return { title: "", query: `${records} | patterns`, show: "table" };
  if (view === "chart") {
    const isTotals = lacksBuckets(scope.query) && !followsRange(scope);
    return { title: "", query: tableQuery(scope), show: isTotals ? "table" : "chart" };
  }
  return { title: "", query: records, show: view === "records" ? "table" : "chart" };
}

const labelOf = ({ name, role }: Named) => (role ? `${name} (${role})` : name);

function AddDialog({ panel, onClose }: { panel: Panel; onClose: () => void }) {
  const { q: _q, ...search } = useScope().search;
  const navigate = useNavigate();
  const all = useBoards().data ?? [];
  const [chosen, setChosen] = useState<string | null>(null);
  const [typed, setTyped] = useState("");
  const choice = useRoleChoice();
  const existing = chosen === null ? all[0] : all.find((one) => labelOf(one) === chosen);
  const target = existing ?? { name: typed.trim(), role: choice.role };
  const save = async (added: Panel) => {
    const stored = existing && (await boards()).find((board) => isSame(board, existing));
    return saveBoard(target, [...(stored?.panels ?? []), added], stored?.version ?? NEW_BOARD);
  };
  return (
    <PanelDialog
      title="Add to board"
      panel={panel}
      save={save}
      onSaved={() => void navigate(linkTo(target, search))}
      conflict={existing ? undefined : NAME_TAKEN}
      onClose={onClose}
    >
      <label className="block text-sm font-medium">
        Board
        <select
          className="field mt-1 w-full font-normal"
          value={existing ? labelOf(existing) : ""}
          onChange={(event) => setChosen(event.target.value)}
        >
          {all.map(labelOf).map((one) => (
            <option key={one} value={one}>
              {visibleText(one)}
            </option>
          ))}
          <option value="">New board…</option>
        </select>
      </label>
      {!existing && <NameField label="Name of the board" value={typed} onChange={setTyped} />}
      {!existing && <RoleField {...choice} />}
    </PanelDialog>
  );
}
