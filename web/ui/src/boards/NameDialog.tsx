// Asks for the name under which a board is created, imported or renamed, and then opens it.

import { useNavigate } from "@tanstack/react-router";
import { useState } from "react";
import { useScope } from "../scope/ScopeProvider";
import { FormDialog, NAME_TAKEN, NameField } from "./FormDialog";
import { isConflict, useBoardChange } from "./useBoards";

interface NameDialogProps {
  title: string;
  action: string;
  name: string;
  save: (name: string) => Promise<unknown>;
  /** Offered if the name is taken. */
  replace?: (name: string) => Promise<unknown>;
  onClose: () => void;
}

export function NameDialog({
  title,
  action,
  name: first,
  save,
  replace,
  onClose,
}: NameDialogProps) {
  const { search } = useScope();
  const navigate = useNavigate();
  const [typed, setTyped] = useState(first);
  const { run, error, reset } = useBoardChange();
  const name = typed.trim();
  const open = () => {
    onClose();
    void navigate({ to: "/boards/$name", params: { name }, search });
  };
  return (
    <FormDialog
      title={title}
      action={action}
      error={error}
      conflict={NAME_TAKEN}
      onSubmit={() => run(() => save(name), open)}
      onClose={onClose}
      otherAction={
        replace &&
        isConflict(error) && (
          <button
            type="button"
            className="button mr-auto text-error"
            onClick={() => run(() => replace(name), open)}
          >
            Replace that board
          </button>
        )
      }
    >
      <NameField
        label="Name"
        value={typed}
        onChange={(value) => {
          setTyped(value);
          reset();
        }}
      />
    </FormDialog>
  );
}
