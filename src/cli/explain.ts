import { type ErrorTable, isFenbuError } from '../base/index.ts'
import { escapeControls } from './escape.ts'

/**
 * An error for people: what happened, its code, what to do. The tables of all areas are loaded only now: a command
 * that succeeds does not need them.
 */
export async function explain(error: unknown): Promise<string> {
  if (!isFenbuError(error))
    return `fenbu: ${error instanceof Error ? stackOf(error) : escapeControls(String(error))}`
  const remedy = (await allErrors())[error.code]?.remedy
  const lines = [`fenbu: ${error.message}`, ...causes(error).map((cause) => `  because  ${cause}`)]
  lines.push(`  code     ${error.code}`)
  if (remedy !== undefined) lines.push(`  do       ${remedy}`)
  return lines.map(escapeControls).join('\n')
}

/** The line breaks between frames stay; those of the message are escaped. */
function stackOf({ stack, message }: Error): string {
  return (stack ?? message).replace(message, () => escapeControls(message))
}

/** Messages of the causes, outermost first, without those that the message above them repeats. */
function causes(error: Error): readonly string[] {
  const found: string[] = []
  let above = error.message
  for (let cause = error.cause; cause instanceof Error; cause = cause.cause) {
    if (!above.includes(cause.message)) found.push(cause.message)
    above = cause.message
  }
  return found
}

/** Every table that a door exports. What only simulations and their checkers say never reaches a command. */
async function allErrors(): Promise<ErrorTable<string>> {
  const doors: readonly object[] = await Promise.all([
    import('../base/index.ts'),
    import('../bytes/index.ts'),
    import('../host/index.ts'),
    import('../storage/index.ts'),
    import('../consensus/index.ts'),
    import('../cluster/index.ts'),
    import('../coordination/core/index.ts'),
    import('../dal/core/index.ts'),
    import('../engines/index.ts'),
    import('../registry/index.ts'),
    import('../governance/index.ts'),
    import('../rpc/index.ts'),
    import('../mq/index.ts'),
    import('../kv/index.ts'),
    import('../lock/index.ts'),
    import('../id/index.ts'),
    import('../transaction/index.ts'),
    import('../server/index.ts'),
    import('../app/index.ts'),
    import('./errors.ts'),
  ])
  const tables = doors.flatMap((door) => Object.entries(door).filter(([name]) => name.endsWith('_ERRORS')))
  return Object.assign({}, ...tables.map(([, table]) => table)) as ErrorTable<string>
}
