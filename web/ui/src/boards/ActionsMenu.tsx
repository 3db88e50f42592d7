import { Icon } from "../design/Icon";
import { Menu } from "../design/Menu";

interface ActionsMenuProps {
  label: string;
  /** By their names. One that is false does not apply. */
  actions: Record<string, (() => void) | false>;
}

export function ActionsMenu({ label, actions }: ActionsMenuProps) {
  return (
    <Menu
      label={label}
      align="right"
      className="icon-button"
      button={<Icon name="more" size={16} />}
    >
      {(close) => (
        <div className="w-44 p-1">
          {Object.entries(actions).map(
            ([name, act]) =>
              act && (
                <button
                  key={name}
                  type="button"
                  className="menu-item"
                  onClick={() => {
                    close();
                    act();
                  }}
                >
                  {name}
                </button>
              ),
          )}
        </div>
      )}
    </Menu>
  );
}
