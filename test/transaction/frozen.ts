import type { ChildProcess } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { expect } from 'vitest'

/** The databases show the promises of a process before it has stopped itself, and it cannot be woken before that. */
export async function frozen({ pid }: ChildProcess): Promise<void> {
  await expect.poll(() => readFile(`/proc/${pid}/stat`, 'utf8')).toContain(') T ')
}
