import { vi } from 'vitest'
import { run } from '../../../src/tools/cli/run.ts'

export const EXIT = { OK: 0, FAILED: 1, USAGE: 2 }

/** The output and exit code of a command. */
export interface Ended {
  readonly exitCode: number
  readonly stdout: string
  readonly stderr: string
}

/** Runs a command line in this process: many processes in a row would take most of the time to start. */
export async function fenbu(...args: string[]): Promise<Ended> {
  const output = { stdout: '', stderr: '' }
  const spies = (['stdout', 'stderr'] as const).map((stream) =>
    vi.spyOn(process[stream], 'write').mockImplementation((chunk, done) => {
      output[stream] += String(chunk)
      if (typeof done === 'function') done()
      return true
    }),
  )
  try {
    const exitCode = await run(args)
    return { exitCode, ...output }
  } finally {
    for (const spy of spies) spy.mockRestore()
  }
}
