import { inspect } from 'node:util'
import { examine } from '../../../src/tools/cli/diagnosis/diagnosis.ts'

export const PATIENT = { timeoutMs: 60_000 }

/** The message of the error with which the work fails, and those of its causes. */
export async function failureOf(work: () => Promise<unknown>): Promise<string> {
  const outcome = await work().then(
    () => 'it has not failed',
    (error) => error,
  )
  const messages = []
  for (let error = outcome; error !== undefined; error = error.cause)
    messages.push(error.message ?? inspect(error))
  return messages.join('\n')
}

/** The advice of `fenbu doctor`, with its remedies. */
export async function adviceFor(url: string): Promise<string> {
  const { findings } = await examine(url, PATIENT)
  return findings
    .flatMap(({ severity, what, todo }) => (severity === 'advice' ? [what, todo] : []))
    .join('\n')
}
