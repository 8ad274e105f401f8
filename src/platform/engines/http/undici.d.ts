// undici's main module installs its own global dispatcher, through which Node's `fetch` would then send the application's
// requests. These modules have no such effect, and no declarations.

declare module 'undici/lib/core/connect.js' {
  export { buildConnector as default } from 'undici'
}

declare module 'undici/lib/dispatcher/client.js' {
  export { Client as default } from 'undici'
}

declare module 'undici/lib/dispatcher/pool.js' {
  export { Pool as default } from 'undici'
}
