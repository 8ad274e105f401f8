// Replaces `#thread-code` in the source that `compiled-source.js` compiles.
import { pathToFileURL } from 'node:url'

const THREADS = ['platform/host/disk/disk-thread-main', 'server/embedded-server-main']
const unpacked = process.env.FENBU_UNPACKED
const scriptOf = (thread) => `import(${JSON.stringify(pathToFileURL(`${unpacked}/dist/${thread}.js`))})`

export const THREAD_CODE = unpacked
  ? Object.fromEntries(THREADS.map((thread) => [thread, scriptOf(thread)]))
  : {}
