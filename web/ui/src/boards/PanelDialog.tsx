// Edits one panel. What was typed stays until it is saved.

import { useState, type ReactNode } from "react";
import type { Panel } from "../api";
import { Segments } from "../design/Segments";
import { FormDialog, NameField } from "./FormDialog";
import { FORMS } from "./panels";
import { useBoardChange } from "./useBoards";

interface PanelDialogProps {
  title: string;
  panel: Panel;
  save: (panel: Panel) => Promise<unknown>;
  /** What a conflict means here. */
  conflict?: string | undefined;
  onSaved: () => void;
  onClose: () => void;
  children?: ReactNode;
}

export function PanelDialog(props: PanelDialogProps) {
  const { title, save, conflict, onSaved, onClose, children } = props;
  const [panel, setPanel] = useState(props.panel);
  const { run, error } = useBoardChange();
  const change = (changed: Partial<Panel>) => setPanel({ ...panel, ...changed });
  const trimmed = { ...panel, title: panel.title.trim(), query: panel.query.trim() };
  return (
    <FormDialog
      title={title}
      action="Save"
      error={error}
      conflict={conflict}
      onSubmit={() => run(() => save(trimmed), onSaved)}
      onClose={onClose}
    >
      {children}
      <NameField label="Title" value={panel.title} onChange={(text) => change({ title: text })} />
      <label className="block text-sm font-medium">
        Query
        <textarea
          className="field mt-1 block h-20 w-full py-1.5 font-mono font-normal"
          placeholder="level:error | count() by service every 1m"
          spellCheck={false}
          autoCapitalize="off"
          value={panel.query}
          onChange={(event) => change({ query: event.target.value })}
        />
      </label>
      <Segments
        label="Show as"
        options={FORMS}
        value={panel.show}
        onChange={(show) => change({ show })}
      />
    </FormDialog>
  );
}
