import tailwindcss from "@tailwindcss/vite";
import react from "@vitejs/plugin-react";
import { defineConfig } from "vite";

// A running needle that answers while the UI is developed: `needle demo` has something to see.
const target = process.env["NEEDLE_URL"] ?? "http://127.0.0.1:7117";
const proxy = Object.fromEntries(["/api", "/v1", "/metrics"].map((path) => [path, { target }]));

export default defineConfig({
  base: "/",
  // Only the page has absolute addresses, so that the server can move the UI below a path.
  experimental: {
    renderBuiltUrl: (file: string, { hostType }: { hostType: string }) =>
      hostType === "html" ? `/${file}` : { relative: true },
  },
  plugins: [react(), tailwindcss()],
  server: { proxy },
  preview: { proxy },
  build: {
    target: "es2022",
    // A strict content security policy allows neither inline scripts nor data: addresses.
    modulePreload: { polyfill: false },
    assetsInlineLimit: 0,
  },
  test: { environment: "node", include: ["src/**/*.test.ts"] },
} as Parameters<typeof defineConfig>[0]);
