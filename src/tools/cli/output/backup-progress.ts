import type { BackupProgress, BackupSummary } from '../../../server/index.ts'
import { cliError } from '../errors.ts'
import { print, printMessage } from './output.ts'
import { showStatusLine } from './progress.ts'

const INTERVAL_MS = 200
const SIGNALS = ['SIGINT', 'SIGTERM'] as const

/** Runs a backup or a restore with a progress line. Ctrl-C aborts it, so that it removes its temporary files. */
export async function withBackupProgress<Result>(
  work: (options: {
    onProgress(progress: BackupProgress): void
    readonly signal: AbortSignal
  }) => Promise<Result>,
): Promise<Result> {
  const controller = new AbortController()
  const interrupt = (): void =>
    controller.abort(
      cliError('CLI_INTERRUPTED', 'interrupted; nothing was changed', { outcome: 'not-executed' }),
    )
  let shownMs = Number.NEGATIVE_INFINITY
  const onProgress = ({ phase, doneBytes, totalBytes }: BackupProgress): void => {
    if (performance.now() - shownMs < INTERVAL_MS) return
    shownMs = performance.now()
    showStatusLine(
      `${phase}: ${sizeOf(doneBytes)}${totalBytes === undefined ? '' : ` of ${sizeOf(totalBytes)}`}`,
    )
  }
  for (const signal of SIGNALS) process.once(signal, interrupt)
  try {
    return await work({ onProgress, signal: controller.signal })
  } finally {
    for (const signal of SIGNALS) process.off(signal, interrupt)
    showStatusLine('')
  }
}

/** Prints one line about a verified backup. */
export function printBackup({ file, bytes, createdAt, groups }: BackupSummary): void {
  print(`${file}: ${sizeOf(bytes)}, verified, taken at ${createdAt} (${groups.join(', ')})`)
}

export function printWarnings({ warnings }: BackupSummary): void {
  printMessage(...warnings.map((warning) => `warning: ${warning}`))
}

function sizeOf(bytes: number): string {
  return bytes < 2 ** 20 ? `${Math.ceil(bytes / 2 ** 10)} KiB` : `${(bytes / 2 ** 20).toFixed(1)} MiB`
}
