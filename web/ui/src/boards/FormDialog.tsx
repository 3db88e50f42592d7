// The dialogs of boards: fields, what went wrong, and a button that saves.

import type { ReactNode } from "react";
import { DataBlock } from "../components/Data";
import { Dialog } from "../design/Dialog";
import { Notice } from "../design/Notice";
import { isConflict } from "./useBoards";

export const NAME_TAKEN = "A board with this name exists. Choose another name.";
const CHANGED =
  "Somebody else has changed this board, and it is loaded again with their changes. " +
  "Yours is not saved yet: repeat it to apply it on top of theirs.";

interface FormDialogProps {
  title: ReactNode;
  action: string;
  error: Error | null;
  /** What a conflict means here. */
  conflict?: string | undefined;
  onSubmit: () => void;
  onClose: () => void;
  otherAction?: ReactNode;
  children: ReactNode;
}

export function FormDialog(props: FormDialogProps) {
  const { title, action, error, conflict, onSubmit, onClose, otherAction, children } = props;
  return (
    <Dialog title={title} onClose={onClose}>
      <form
        className="space-y-3"
        onSubmit={(event) => {
          event.preventDefault();
          onSubmit();
        }}
      >
        {children}
        <ChangeProblem error={error} conflict={conflict} />
        <div className="flex flex-wrap justify-end gap-2">
          {otherAction}
          <button type="button" className="button" onClick={onClose}>
            Cancel
          </button>
          <button type="submit" className="button button-primary">
            {action}
          </button>
        </div>
      </form>
    </Dialog>
  );
}

export function ChangeProblem(props: Pick<FormDialogProps, "error" | "conflict">) {
  const { error, conflict = CHANGED } = props;
  if (!error) return null;
  return (
    <Notice tone="error">
      <DataBlock text={isConflict(error) ? conflict : error.message} />
    </Notice>
  );
}

interface NameFieldProps {
  label: string;
  value: string;
  onChange: (value: string) => void;
}

export function NameField({ label, value, onChange }: NameFieldProps) {
  return (
    <label className="block text-sm font-medium">
      {label}
      <input
        className="field mt-1 w-full font-normal"
        required
        // An address drops a part that is only one or two dots.
        pattern="(?!\s*\.{0,2}\s*$).*"
        title="More than spaces or dots"
        value={value}
        onChange={(event) => onChange(event.target.value)}
      />
    </label>
  );
}
