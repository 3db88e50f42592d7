// The button that deletes a rule, and the question before it does.

import { useRef } from "react";
import { DataLine } from "../components/Data";

export function DeleteRule({ name, onDelete }: { name: string; onDelete: () => void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const close = () => dialog.current?.close();
  return (
    <>
      <button
        type="button"
        className="button ml-auto text-error"
        onClick={() => dialog.current?.showModal()}
      >
        Delete
      </button>
      <dialog
        ref={dialog}
        aria-labelledby="delete-title"
        className="pop w-[min(420px,calc(100vw-24px))] space-y-3 p-5"
      >
        <h2 id="delete-title" className="text-lg font-semibold">
          Delete the rule <DataLine text={name} />?
        </h2>
        <p className="text-muted">Its alerts end, and its history is deleted.</p>
        <div className="flex justify-end gap-2">
          <button type="button" className="button" onClick={close}>
            Keep it
          </button>
          <button
            type="button"
            className="button text-error"
            onClick={() => {
              close();
              onDelete();
            }}
          >
            Delete rule
          </button>
        </div>
      </dialog>
    </>
  );
}
