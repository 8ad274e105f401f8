import type { BrokerCapability } from '../broker/core/index.ts'
import type { Call } from './call.ts'

const NAMES: Readonly<Record<BrokerCapability, string>> = {
  'topic-permissions': 'topic permissions',
  'default-queue-type': 'default queue types',
}

/** Resolves with the reason why a capability cannot be used now. A member of 0.3.0 would stop at its log entry. */
export async function capabilityProblem(
  { server }: Call,
  capability: BrokerCapability,
): Promise<string | undefined> {
  const members = await server.membersWithout(capability)
  if (members.length === 0) return undefined
  return `${NAMES[capability]} need every member to be up and to run fenbu 0.4.0 or later; start or upgrade ${members.join(', ')}, and try again`
}
