import { userOf } from '../tree/acl-table.ts'
import { ERROR_CODE } from '../wire/error-code.ts'
import { type JuteRecord, nothing, record, ustring, vector } from '../wire/jute.ts'
import type { CallOptions, ClientMethod } from './client-call.ts'
import type { ReadOperation } from './operation.ts'

/** One identity of the caller. */
export interface ClientIdentity {
  /** `ip` for the client's address, `digest` for a user with a password. */
  readonly scheme: string
  readonly user: string
}

export interface WhoAmIReply {
  readonly identities: readonly ClientIdentity[]
}

const clientIdentity: JuteRecord<ClientIdentity> = record('ClientIdentity', {
  scheme: ustring,
  user: ustring,
})

export interface WhoAmIMethod {
  /** Returns the identities that the server has for this client. They always include its address. */
  whoAmI(options?: CallOptions): Promise<readonly ClientIdentity[]>
}

export const whoAmI: ReadOperation<undefined, WhoAmIReply> & {
  readonly client: ClientMethod<WhoAmIMethod, undefined, WhoAmIReply>
} = {
  name: 'whoAmI',
  code: 107,
  kind: 'read',
  request: nothing,
  reply: record('WhoAmIReply', { identities: vector(clientIdentity) }),
  errors: [],
  read(_request, _tree, { identities }, reply) {
    reply.int32(identities.length)
    for (const id of identities) clientIdentity.write(reply, { scheme: id.scheme, user: userOf(id) })
    return ERROR_CODE.OK
  },
  client: {
    name: 'whoAmI',
    call: (_paths, options) => ({
      what: 'whoAmI',
      request: undefined,
      options,
      result: ({ identities }) => identities,
    }),
  },
}
