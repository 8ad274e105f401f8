// The application may switch roles within a transaction, as with `SET LOCAL ROLE` for row-level security. fenbu's own statements
// still need the privileges of the branch's own role, which is the one that the connection had at `begin`. That role must also
// prepare the branch, because PostgreSQL lets only the preparing role or a superuser complete it.

import type { Session, Statement } from '../../../sql/internal.ts'
import { selectJson, txError } from '../../../sql/internal.ts'
import { OWN_ROLE } from './limits.ts'

/** SQL condition: the application has switched to another role, and has not given up the right to switch back. */
export const IS_SWITCHED: string = `coalesce(current_user <> ${OWN_ROLE} and pg_has_role(session_user, ${OWN_ROLE}, 'member'), false)`

/**
 * Switches back to the own role at the end of a branch. Send it only if the role was switched, because it also makes constraints
 * immediate that a deferred trigger may rely on being deferred.
 */
export const TO_OWN_ROLE: readonly Statement[] = [
  // The deferred triggers would otherwise run after the switch, without the application's row-level security.
  ['set constraints all immediate', []],
  // The change outlasts the branch: after a plain `SET ROLE`, the connection could not otherwise complete what it has prepared.
  [
    `select where set_config('role', case ${OWN_ROLE} when session_user then 'none' else ${OWN_ROLE} end, false) is null`,
    [],
  ],
]

/** Returns the application's role, if it has switched. */
const SWITCH_TO_OWN = `with application as materialized (select current_user::text as role where ${IS_SWITCHED})
select role, set_config('role', ${OWN_ROLE}, true) from application`

/** Parameter: gid. `owner` is null if the role was dropped. */
const OWNERSHIP = `select owner, session_user as login, current_setting('role') as setting, pg_backend_pid() as pid,
  pg_has_role(session_user, owner, 'member') as "isMember" from pg_prepared_xacts where gid = $1`

interface Ownership {
  readonly owner: string | null
  readonly login: string
  readonly setting: string
  readonly pid: number
  readonly isMember: boolean | null
}

/**
 * Sends one of fenbu's statements with the branch's own role, and then gives the application its role back. The three statements
 * enter the guard's queue together, so that none of the application's comes between them, and none is sent after a rollback.
 */
export async function withOwnRole<Result>(session: Session, send: () => Promise<Result>): Promise<Result> {
  const guard = session.guard!
  let role: string | undefined
  const [, result] = await Promise.all([
    guard.send(undefined, async () => {
      role = (await session.query<{ role: string }>(SWITCH_TO_OWN))[0]?.role
    }),
    guard.send(undefined, send),
    guard.send(undefined, async () => {
      if (role !== undefined) await session.query(`select set_config('role', $1, true)`, [role])
    }),
  ])
  return result
}

/**
 * Repeats `complete` with the role that prepared the branch, after the server has answered it with `refusal`. False if the branch
 * is gone. Fails with `TX_UNAVAILABLE`, and names that role, if this connection cannot take it.
 */
export async function completeAsOwner(
  session: Session,
  gid: string,
  complete: () => Promise<boolean>,
  refusal: unknown,
): Promise<boolean> {
  const [ownership] = await selectJson<Ownership>(session, OWNERSHIP, [gid])
  if (ownership === undefined) return false

  const remedy = remedyFor(ownership, session)
  if (remedy !== undefined) throw txError('TX_UNAVAILABLE', `${gid} ${remedy}`, { cause: refusal })

  const setRole = `select set_config('role', $1, false)`
  await session.query(setRole, [ownership.owner])
  try {
    return await complete()
  } finally {
    await session.query(setRole, [ownership.setting])
  }
}

/** Undefined if the connection can take the owner's role. */
function remedyFor({ owner, login, pid, isMember }: Ownership, { handle }: Session): string | undefined {
  if (owner === null) return 'was prepared by a role that was dropped: run fenbu tx resolve as a superuser'

  const needs = `can be completed only by the role ${owner}, which prepared it`
  if (!isMember)
    return `${needs}: run "grant ${quoted(owner)} to ${quoted(login)}", or stop this process and run fenbu tx resolve as that role or as a superuser`

  // `commit prepared` must be a message of its own, so behind a pooler the role would stay on another client's connection. A
  // pooler makes up the process id that it reports to the driver; Kysely and Prisma do not reveal it.
  if ((handle as { readonly processID?: unknown }).processID === pid) return undefined
  return `${needs}, and fenbu does not switch roles behind a pooler, Kysely or Prisma: stop this process, and run fenbu tx resolve with a URL of the server itself`
}

function quoted(role: string): string {
  return /^[a-z_][a-z\d_]*$/.test(role) ? role : `"${role.replaceAll('"', '""')}"`
}
