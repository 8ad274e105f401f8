import {
  type ErrorTable,
  errorMessage,
  escapeControls,
  isFenbuError,
  propertyOf,
  reasonsOf,
} from '../../../platform/base/index.ts'
import { accessProblemOf, addressesOf, gaveNoAnswer } from '../../../platform/engines/index.ts'
import { causesOf } from '../../../platform/host/index.ts'

const TLS_HINT =
  'a server also hangs up if only one side uses TLS, or if it refuses the client certificate; run fenbu doctor with the same --url and --tls-… flags to find out'
/** Errors of Node that show that no server was reached. */
const NOT_REACHED: readonly unknown[] = ['ECONNREFUSED', 'ENOTFOUND']

/**
 * Formats an error for the terminal: its message, causes, code and remedy. A certificate or a password that has kept the
 * command out of its server comes first. The error tables are loaded only here, because a command that succeeds does not
 * need them.
 */
export async function explain(error: unknown, flags: { readonly url?: unknown } = {}): Promise<string> {
  const causes = reasonsOf(error)
    .slice(1)
    .map(({ text }) => text)
  if (!isFenbuError(error)) return [`fenbu: ${stackOf(error)}`, ...causes.map(becauseLine)].join('\n')

  const problem = accessProblemOf(error)
  const lead = problem === undefined ? [] : [`${problem.what}; ${problem.todo}`]
  const [first, ...because] = [...lead, error.message, ...causes]

  const remedy = (await allErrors())[error.code]?.remedy
  const lines = [`fenbu: ${first}`, ...because.map(becauseLine)]
  lines.push(`  code     ${error.code}`)
  if (remedy !== undefined) lines.push(`  fix      ${remedy}`)
  if (problem === undefined && mayBeTls(error, flags.url)) lines.push(`  hint     ${TLS_HINT}`)
  return lines.map(escapeControls).join('\n')
}

/** A database negotiates TLS and reports a mismatch, so its URL has no addresses here. */
function mayBeTls(error: unknown, url: unknown): boolean {
  const wasReached = !causesOf(error).some(({ code }) => NOT_REACHED.includes(code))
  return wasReached && gaveNoAnswer(error) && typeof url === 'string' && addressesOf(url).length > 0
}

/** The error without its causes, and its stack frames. */
function stackOf(error: unknown): string {
  const stack = String(propertyOf(error, 'stack')).replace(errorMessage(error), '')
  const frames = stack.split('\n').filter((line) => /^\s+at /.test(line))
  return [reasonsOf(error)[0]?.text, ...frames].join('\n')
}

function becauseLine(cause: string): string {
  return `  because  ${cause.trimEnd()}`
}

/** Merges the error tables of all modules. The simulator's errors never reach a command. */
async function allErrors(): Promise<ErrorTable<string>> {
  const modules: readonly object[] = await Promise.all([
    import('../../../platform/base/index.ts'),
    import('../../../platform/bytes/index.ts'),
    import('../../../platform/host/index.ts'),
    import('../../../server/storage/internal.ts'),
    import('../../../protocols/consensus/index.ts'),
    import('../../../server/cluster/index.ts'),
    import('../../../protocols/zookeeper/index.ts'),
    import('../../../dal/core/index.ts'),
    import('../../../platform/engines/index.ts'),
    import('../../../registry/internal.ts'),
    import('../../../governance/core/index.ts'),
    import('../../../rpc/core/index.ts'),
    import('../../../dubbo/internal.ts'),
    import('../../../protocols/amqp/index.ts'),
    import('../../../mq/internal.ts'),
    import('../../../protocols/data-sets/index.ts'),
    import('../../../lock/core/index.ts'),
    import('../../../id/core/index.ts'),
    import('../../../session/core/index.ts'),
    import('../../../sql/internal.ts'),
    import('../../../workflow/core/index.ts'),
    import('../../../server/internal.ts'),
    import('../../../app/index.ts'),
    import('../../inspect/internal.ts'),
    import('../../console/index.ts'),
  ])
  const tables = modules.flatMap((module) =>
    Object.entries(module).filter(([name]) => name.endsWith('_ERRORS')),
  )
  return Object.assign({}, ...tables.map(([, table]) => table)) as ErrorTable<string>
}
