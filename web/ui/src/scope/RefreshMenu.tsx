// Refreshes the page, at once or by an interval. A phone has room for one button only.

import { useNavigate } from "@tanstack/react-router";
import { Icon } from "../design/Icon";
import { Menu } from "../design/Menu";
import { useNarrow } from "../design/useMedia";
import { useHotkeys } from "../keys/hotkeys";
import { useScope } from "./ScopeProvider";
import { INTERVALS, useAutoRefresh } from "./useAutoRefresh";

export function RefreshMenu() {
  const { refresh } = useScope();
  const { interval, isLoading } = useAutoRefresh();
  const isNarrow = useNarrow();
  useHotkeys({ r: refresh });
  const icon = (
    <span className={isLoading ? "spin" : ""}>
      <Icon name="refresh" />
    </span>
  );
  const tone = interval ? "text-accent" : "";
  const name = `Refresh interval: ${interval?.label ?? "off"}`;
  if (isNarrow) {
    return (
      <Menu label={name} align="right" className={`icon-button size-7 ${tone}`} button={icon}>
        {(close) => <Choices chosen={interval?.value} close={close} onRefresh={refresh} />}
      </Menu>
    );
  }
  return (
    <div className="flex">
      <button type="button" className="button rounded-r-none" title="Refresh" onClick={refresh}>
        {icon}
      </button>
      <Menu
        label="Refresh interval"
        align="right"
        className={`button rounded-l-none border-l-0 px-1.5 ${tone}`}
        button={
          <>
            <span className="visually-hidden">Refresh interval: </span>
            {interval?.label ?? "Off"} <Icon name="down" size={12} />
          </>
        }
      >
        {(close) => <Choices chosen={interval?.value} close={close} />}
      </Menu>
    </div>
  );
}

interface ChoicesProps {
  chosen: string | undefined;
  close: () => void;
  onRefresh?: () => void;
}

function Choices({ chosen = "", close, onRefresh }: ChoicesProps) {
  const navigate = useNavigate();
  const choose = (refresh: string) => {
    void navigate({ to: ".", search: (before) => ({ ...before, refresh }), replace: true });
    close();
  };
  return (
    <div className="w-40 p-1">
      {onRefresh && (
        <button
          type="button"
          className="menu-item"
          onClick={() => {
            onRefresh();
            close();
          }}
        >
          <Icon name="refresh" /> Refresh now
        </button>
      )}
      <p className="px-2 py-1 text-xs text-muted">Refresh every</p>
      {[{ value: "", label: "Off" }, ...INTERVALS].map(({ value, label }) => (
        <button
          key={value}
          type="button"
          className="menu-item"
          aria-current={value === chosen}
          onClick={() => choose(value)}
        >
          {label}
        </button>
      ))}
    </div>
  );
}
