// Keeps the failure of one part, such as code that cannot be loaded, from the rest of the page.

import { Component, type ReactNode } from "react";

interface BoundaryProps {
  children: ReactNode;
}

export class Boundary extends Component<BoundaryProps, { hasFailed: boolean }> {
  override state = { hasFailed: false };

  static getDerivedStateFromError() {
    return { hasFailed: true };
  }

  override render() {
    if (!this.state.hasFailed) return this.props.children;
    return (
      <p role="alert" className="min-w-64 p-3 text-sm text-muted">
        This part could not be shown. Reload the page while needle is running.
      </p>
    );
  }
}
