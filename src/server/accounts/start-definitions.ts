import { optionError, stringifyExactJson } from '../../platform/base/index.ts'
import { warnAtStart } from '../../platform/telemetry/index.ts'
import type { ManagementRequest, ManagementResponse } from '../admin/index.ts'
import { bodyLimit } from '../admin/shared.ts'

/** The lists of RabbitMQ's export. The import warns of those that it does not support. */
const SECTIONS =
  /^(?:vhosts|users|(?:topic_)?permissions|exchanges|queues|bindings|(?:operator_)?policies|(?:global_)?parameters)$/
/** The keys with which RabbitMQ describes an export. */
const DESCRIPTION = /^(?:rabbit(?:mq)?_\w+|product_\w+|original_\w+|explanation|description|metadata|limits)$/
/** Number of an import's warnings that are logged. */
const WARNINGS_MAX = 1_000

/** The request that imports the option `definitions`. Throws `OPTION_INVALID`. */
export function definitionsRequest(definitions: object): ManagementRequest {
  const { text: body } = stringifyExactJson(definitions)!
  const limit = bodyLimit('start')
  if (Buffer.byteLength(body) > limit.bytes) throw invalid(`they exceed ${limit.text}`)

  const keys = Object.keys(definitions)
  if (!keys.some((key) => SECTIONS.test(key))) {
    const problem = 'they have none of the lists vhosts, users, permissions, exchanges, queues and bindings'
    // Other keys alone mean that this is the wrong file.
    if (!keys.every((key) => DESCRIPTION.test(key))) throw invalid(problem)
    warnAtStart(`definitions: ${problem}`)
  }
  for (const [key, value] of Object.entries(definitions))
    if (Array.isArray(value) && !SECTIONS.test(key))
      warnAtStart(`definitions: the unknown list ${JSON.stringify(key)} is ignored`)

  return {
    isStartImport: true,
    method: 'POST',
    url: '/api/definitions',
    authorization: '',
    client: 'start-up',
    isLoopback: false,
    body,
  }
}

/** Logs the warnings of an import. Throws `OPTION_INVALID` unless it has succeeded. */
export function checkImported({ status, body }: ManagementResponse): void {
  if (status === 200) logWarnings((JSON.parse(body) as { readonly warnings: string[] }).warnings)
  if (status < 300) return
  if (status !== 401) throw invalid((JSON.parse(body) as { readonly reason: string }).reason)
  throw invalid("the broker's leader refused them: it has --require-auth and no users of the broker")
}

function logWarnings(warnings: readonly string[]): void {
  for (const warning of warnings.slice(0, WARNINGS_MAX)) warnAtStart(`Import of definitions: ${warning}`)
  if (warnings.length > WARNINGS_MAX)
    warnAtStart(`Import of definitions: ${warnings.length - WARNINGS_MAX} further warnings are not shown`)
}

function invalid(reason: string): Error {
  const error = optionError('OPTION_INVALID', `startServer: definitions: ${reason}`)
  return Object.assign(error, { option: 'definitions' })
}
