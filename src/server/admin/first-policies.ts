// A broker may have stored its queues while it ignored the policies in its definitions. Nobody then chose to apply them to
// this data, so the start that first applies them must not discard any of it.
import { Policies, type Policy, type Queue, type VirtualHost } from '../broker/core/index.ts'
import { invalid, toJson } from './json.ts'

/** Number of queues that one error names. */
const QUEUES_MAX = 5

/** Throws the error for status 400 if the policies would discard messages or queues that their virtual hosts have. */
export function checkFirstPolicies(
  changes: readonly { readonly host: VirtualHost; readonly all: readonly Policy[] }[],
): void {
  const losses = changes.flatMap(({ host, all }) => {
    const policies = new Policies(all)
    return [...host.queues.values()]
      .flatMap((queue) => lossOf(queue, policies) ?? [])
      .map((loss) => `in vhost ${toJson(host.name)}, ${loss}`)
  })
  if (losses.length === 0) return

  const others = losses.length > QUEUES_MAX ? `; and so on for ${losses.length - QUEUES_MAX} more queues` : ''
  throw invalid(
    `the broker's first policies would discard stored data: ${losses.slice(0, QUEUES_MAX).join('; ')}${others}. ` +
      'Nothing was imported. Change the policy in the definitions; or run the server without them, and then drain or purge ' +
      'the queue (delete it, for expires), or accept all these losses by setting any policy through the management API',
  )
}

/** A `message-ttl` is no loss here, because it applies only to later messages. */
function lossOf(queue: Queue, policies: Policies): string | undefined {
  const applied = policies.match(queue.settings.type, queue.name)
  const names = [
    ...(applied.policy === undefined ? [] : [`policy ${toJson(applied.policy)}`]),
    ...(applied.operatorPolicy === undefined ? [] : [`operator policy ${toJson(applied.operatorPolicy)}`]),
  ].join(' with ')
  if (names === '') return undefined

  const present = queue.settings
  const next = queue.settingsUnder(applied)
  const { messages, bytesMax } = queue.levels.stored()
  if (next.expiresMs < present.expiresMs && (queue.isLogged || messages > 0))
    return `${names} would delete queue ${toJson(queue.name)} once it is unused for ${next.expiresMs} ms (expires)`

  // The limits of the queue's own arguments already hold, so only a lower one or another overflow mode can drop more.
  const isLowered = (key: string): boolean =>
    Number(applied.definition[key]) < Number(queue.args.get(`x-${key}`) ?? Number.POSITIVE_INFINITY)
  const exceeds = (key: string, count: number, bytes: number): boolean =>
    (present.refusesExcess || isLowered(key)) && next.limits.some((isPassed) => isPassed(count, bytes))
  if (next.refusesExcess) return undefined
  if (exceeds('max-length', messages, 0))
    return `${names} would drop some of the ${messages} messages of queue ${toJson(queue.name)} (max-length)`
  if (exceeds('max-length-bytes', 0, bytesMax))
    return `${names} could drop messages of queue ${toJson(queue.name)}, which take up to ${bytesMax} bytes (max-length-bytes)`
  return undefined
}
