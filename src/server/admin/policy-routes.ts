// Policies and operator policies.
import type { Policy, VirtualHost } from '../broker/core/index.ts'
import { type Call, CREATED, found, type ManagementResponse, NO_CONTENT, ok, type Route } from './call.ts'
import { type Fields, invalid } from './json.ts'
import { list } from './listing.ts'
import { keysWithoutEffect, policiesWith, policyRecord, readPolicy } from './policy-entries.ts'

export const POLICY_ROUTES: readonly Route[] = [false, true].flatMap((isOperator): Route[] => {
  const path = isOperator ? 'operator-policies' : 'policies'
  const listed = (call: Call): Promise<ManagementResponse> =>
    list(call, policyRecords(call.hosts(), isOperator), (record) => record)
  return [
    [`GET ${path}`, listed],
    [`GET ${path}/:vhost`, listed],
    [
      `GET ${path}/:vhost/:name`,
      (call) => ok(policyRecord(call.host().name, found(policyAt(call, isOperator)))),
    ],
    [`PUT ${path}/:vhost/:name`, (call) => putPolicy(call, isOperator), 'administrator'],
    [`DELETE ${path}/:vhost/:name`, (call) => deletePolicy(call, isOperator), 'administrator'],
  ]
})

export function policyRecords(
  hosts: readonly VirtualHost[],
  isOperator: boolean,
  describe: (vhost: string, policy: Policy) => Fields = policyRecord,
): Fields[] {
  return hosts.flatMap(({ name, policies }) =>
    policies.all.filter((policy) => policy.isOperator === isOperator).map((policy) => describe(name, policy)),
  )
}

function policyAt(call: Call, isOperator: boolean): Policy | undefined {
  return call.host().policies.all.find((one) => one.isOperator === isOperator && one.name === call.path.name)
}

async function putPolicy(call: Call, isOperator: boolean): Promise<ManagementResponse> {
  const policy = readPolicy(call.fields(), isOperator)
  const keys = keysWithoutEffect(policy)
  if (keys.length > 0) throw invalid(`fenbu does not apply ${keys.join(', ')}`)

  return await call.change((track) => {
    const host = call.host()
    const policies = policiesWith(host, [policy])
    const isNew = policyAt(call, isOperator) === undefined
    if (policies)
      call.broker.changes.changeAccount({ type: 'put-policies', host: host.name, policies }, track())
    return isNew ? CREATED : NO_CONTENT
  })
}

function deletePolicy(call: Call, isOperator: boolean): Promise<ManagementResponse> {
  return call.change((track) => {
    const host = call.host()
    const deleted = found(policyAt(call, isOperator))
    const policies = host.policies.all.filter((policy) => policy !== deleted)
    call.broker.changes.changeAccount({ type: 'put-policies', host: host.name, policies }, track())
    return NO_CONTENT
  })
}
