import { isFenbuError } from '../../base/index.ts'
import type { EngineCallOptions } from '../engine.ts'
import { type Finding, found } from '../finding.ts'
import { readConfig, removeConfig } from './config.ts'
import { deregisterInstance, serviceNames } from './naming.ts'
import type { NacosSession } from './session.ts'

/** The name of a service and of a configuration entry that do not exist, so that their removal changes nothing. */
const PROBE = 'fenbu.doctor'

/** Checks the permissions of the URL's account. */
export async function nacosFindings(
  session: NacosSession,
  options: EngineCallOptions,
): Promise<readonly Finding[]> {
  const { namespace, group } = session.url
  const lackedAction = async (configGroup: string): Promise<'r' | 'w' | undefined> => {
    const entry = { dataId: PROBE, group: configGroup }
    if (await isRefused(readConfig(session, entry, options))) return 'r'
    return (await isRefused(removeConfig(session, entry, options))) ? 'w' : undefined
  }
  const [cannotList, cannotRegister, forRules, forDubbo] = await Promise.all([
    session.hasNaming && isRefused(serviceNames(session, options)),
    session.hasNaming && isRefused(deregisterInstance(session, PROBE, { host: '127.0.0.1', port: 1 })),
    lackedAction(group),
    lackedAction('mapping'),
  ])

  // An account may have the permissions of single services, which suffice for an application. So all of this is advice.
  const advice = (is: boolean, what: string, action: string): Finding & { readonly is: boolean } => ({
    is,
    severity: 'advice',
    what: `the account may not ${what}`,
    todo: `if it should, grant its role the action ${action === 'r' ? 'r' : 'rw'} in the namespace ${namespace}`,
  })
  const configAdvice = (action: string | undefined, configurations: string): ReturnType<typeof advice> =>
    advice(
      action !== undefined,
      `${action === 'r' ? 'read' : 'change'} the configurations ${configurations}`,
      action ?? '',
    )

  return found([
    {
      is: !session.hasNaming,
      severity: 'advice',
      what: 'the server has no naming service, so it can hold rules, but cannot be a registry',
      todo: 'if it should be one, start it without the function mode config',
    },
    advice(
      cannotList,
      `read all services of the group ${group}, which fenbu services and Dubbo's consumers do`,
      'r',
    ),
    advice(cannotRegister, `register every service of the group ${group}`, 'w'),
    configAdvice(forRules, `of the group ${group}, which hold the governance rules`),
    configAdvice(forDubbo, "that Dubbo's discovery by application uses"),
  ])
}

function isRefused(request: Promise<unknown>): Promise<boolean> {
  return request.then(
    () => false,
    (error: unknown) => isFenbuError(error, 'ENGINE_REFUSED') || Promise.reject(error),
  )
}
