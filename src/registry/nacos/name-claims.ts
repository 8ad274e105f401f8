import { onAbort } from '../../platform/base/index.ts'
import type { NacosLayout } from './layout.ts'

interface Claim {
  /** The servers, the namespace and the group. */
  readonly place: string
  readonly names: readonly string[]
  readonly protocol: NacosLayout['protocol']
}

/** The registrations of all registries in this process. */
const claims = new Set<Claim>()

/**
 * Records a registration until `ended` aborts, unless this process has a port of the other protocol under one of its names.
 * Returns that name, or undefined after success.
 */
export function claimNames(claim: Claim, ended: AbortSignal): string | undefined {
  const others = [...claims].filter(
    ({ place, protocol }) => place === claim.place && protocol !== claim.protocol,
  )
  const taken = claim.names.find((name) => others.some(({ names }) => names.includes(name)))
  if (taken !== undefined) return taken

  claims.add(claim)
  onAbort(ended, () => claims.delete(claim))
  return undefined
}
