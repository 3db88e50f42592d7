// The fields by which the matches are narrowed: some for everybody, and the reader's own.

import { useState } from "react";
import { canFilter } from "../query/edit";
import { store, storedTexts } from "../session/stored";
import { Facet } from "./Facet";
import { FieldMenu } from "./FieldMenu";
import { useFields } from "./useFields";

/** In the order in which people ask; those that no record has are left out. */
const FIRST_FIELDS = [
  "service",
  "level",
  "status_code",
  "needle.status",
  "attr.status",
  "name",
  "version",
  "env",
  "host",
];
/** `status` reads all three of these, so its counts would differ from those of its conditions. */
const TITLES = new Map([
  ["status_code", "status code"],
  ["needle.status", "span status"],
  ["attr.status", "status"],
]);
const STORAGE_KEY = "needle.facets";

export function Facets({ open }: { open: boolean }) {
  const [added, setAdded] = useState(() => storedTexts(STORAGE_KEY));
  const change = (next: string[]) => {
    setAdded(next);
    store(STORAGE_KEY, JSON.stringify(next));
  };
  return (
    <aside aria-label="Filters" className="facets" data-open={open}>
      {FIRST_FIELDS.map((name) => (
        <Facet key={name} name={name} title={TITLES.get(name) ?? name} />
      ))}
      {added.map((name) => (
        <Facet
          key={name}
          name={name}
          onRemove={() => change(added.filter((one) => one !== name))}
        />
      ))}
      <AddFacet shown={[...FIRST_FIELDS, ...added]} onAdd={(name) => change([...added, name])} />
    </aside>
  );
}

function AddFacet({ shown, onAdd }: { shown: readonly string[]; onAdd: (name: string) => void }) {
  const others = useFields().filter(
    (field) =>
      !shown.includes(field.name) &&
      canFilter(field.name) &&
      !["id", "duration"].includes(field.type) &&
      field.name !== "body",
  );
  if (others.length === 0) return null;
  return (
    <FieldMenu
      label="Add a field"
      shown="Add a field"
      names={others.map((field) => field.name)}
      onChoose={onAdd}
    />
  );
}
