import type { ManagementRequest, ManagementResponse } from '../admin/index.ts'
import { optionError, stringifyExactJson } from '../base/index.ts'
import { warn } from '../telemetry/index.ts'

/** The same limit as for an import over HTTP. */
const BYTES_MAX = 32 * 2 ** 20
/** The lists of RabbitMQ's export. The import warns of those that it does not support. */
const SECTIONS =
  /^(?:vhosts|users|(?:topic_)?permissions|exchanges|queues|bindings|(?:operator_)?policies|(?:global_)?parameters)$/

/** The request that imports the option `definitions`. Throws `OPTION_INVALID`. */
export function definitionsRequest(definitions: object): ManagementRequest {
  const { text: body } = stringifyExactJson(definitions)!
  if (Buffer.byteLength(body) > BYTES_MAX) throw invalid(`they exceed ${BYTES_MAX} bytes`)
  if (!Object.keys(definitions).some((key) => SECTIONS.test(key)))
    throw invalid('they have none of the lists vhosts, users, permissions, exchanges, queues and bindings')
  for (const [key, value] of Object.entries(definitions))
    if (Array.isArray(value) && !SECTIONS.test(key))
      warn(`definitions: the unknown list ${JSON.stringify(key)} is ignored`, { type: 'FenbuServer' })
  // A leader that does not know `isStartImport` refuses the missing credentials.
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

/** Throws `OPTION_INVALID` unless the import has succeeded. */
export function checkImported({ status, body }: ManagementResponse): void {
  if (status < 300) return
  if (status !== 401) throw invalid((JSON.parse(body) as { readonly reason: string }).reason)
  throw invalid(
    "the broker's leader refused them: it runs an older version, or has --require-auth and no users of the broker",
  )
}

function invalid(reason: string): Error {
  return optionError('OPTION_INVALID', `startServer: definitions: ${reason}`)
}
