import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { commandOf } from './released-build.js'

export const SNAPSHOT_AFTER_ENTRIES = 37

/** Starts `fenbu server` of a built package. `ready` resolves with its URL; `stop` waits for the process to end. */
export function spawnServer(directory, flags, nodeFlags = []) {
  const child = spawn(process.execPath, [...nodeFlags, commandOf(directory), 'server', ...flags])
  const exited = once(child, 'close')
  let output = ''
  const ready = new Promise((resolve, reject) => {
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text) => {
        output += text
        const url = /ready at (fenbu:\S+)/.exec(output)?.[1]
        if (url) resolve(url)
      })
    exited.then(([code]) => reject(new Error(`fenbu server ended with ${code}: ${output}`)))
  })
  async function stop(signal = 'SIGTERM') {
    child.kill(signal)
    const [code] = await exited
    return code
  }
  return { ready, stop, output: () => output }
}

/** Node flags that lower the snapshot threshold, which no option sets, so that a small directory has snapshots. */
export function frequentSnapshots(directory) {
  const options = pathToFileURL(join(directory, 'dist/server/cluster/replica-options.js'))
  return [
    '--import',
    `data:text/javascript,(await import('${options}')).REPLICA_DEFAULTS.snapshotAfterEntries = ${SNAPSHOT_AFTER_ENTRIES}`,
  ]
}
