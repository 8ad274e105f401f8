import type { ChildProcess } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { expect } from 'vitest'

/** Prepared branches are visible before the process has stopped itself, and it cannot be resumed before that. */
export async function frozen({ pid }: ChildProcess): Promise<void> {
  await expect.poll(() => readFile(`/proc/${pid}/stat`, 'utf8')).toContain(') T ')
}
