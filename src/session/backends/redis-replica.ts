/** The engine replaces its connection after a reply with this prefix, to find the primary. */
const REFUSAL = `redis.error_reply('READONLY the server is a replica, which may lack a logout')`

/**
 * Lua that ends a script with an error on a replica. It attempts a write that changes nothing, given as the arguments of
 * `redis.pcall`, so it needs no further right. A primary that refuses the write for another reason still serves the read.
 */
export function failOnReplica(write: string): string {
  return `local refusal = redis.pcall(${write})
if type(refusal) == 'table' and string.find(refusal.err, 'READONLY', 1, true) then return ${REFUSAL} end`
}

/** Lua that also recognizes a replica that accepts writes, if the account may run `info`. That is too slow for every read. */
export const FAIL_IF_ROLE_IS_REPLICA: string = `local info = redis.pcall('info', 'replication')
if type(info) == 'string' and string.find(info, 'role:slave', 1, true) then return ${REFUSAL} end`
