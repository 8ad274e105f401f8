// What an operator or another program does on a server.
import { onTestFinished } from 'vitest'
import {
  NacosEngine,
  queryInstances,
  readConfig,
  registerInstances,
  replaceConfig,
} from '../../src/platform/engines/nacos/index.ts'

const PATIENT = { timeoutMs: 60_000 }

/** A session of its own, which ends with the test. */
export async function sessionAt(url: string) {
  const engine = new NacosEngine(url)
  onTestFinished(() => engine.close())
  return await engine.session(PATIENT)
}

export async function listedAt(url: string, name: string) {
  const engine = new NacosEngine(url)
  try {
    return await queryInstances(await engine.session(PATIENT), name, PATIENT)
  } finally {
    await engine.close()
  }
}

/** Registers an instance as another program would, until the test ends. */
export async function registerForeign(url: string, name: string, instance: object) {
  await registerInstances(await sessionAt(url), name, [
    { host: '127.0.0.1', weight: 1, metadata: {}, ...instance },
  ])
}

export async function editConfig(url: string, id, edit: (content: string) => string) {
  const session = await sessionAt(url)
  const before = await readConfig(session, id, PATIENT)
  await replaceConfig(session, id, { before, content: edit(before), type: 'text' }, PATIENT)
}

/** Sends the request of the console's dialog, which has all fields of the instance as it was listed. */
export async function editInstance(url: string, serviceName: string, listed, change: object) {
  const { hosts, login, namespace, group } = new NacosEngine(url).url
  const send = async (method, paths, fields) => {
    const answers = []
    for (const path of paths) {
      const query = fields.accessToken ? `?accessToken=${fields.accessToken}` : ''
      const target = `http://127.0.0.1:${hosts[0].port}/nacos/${path}${query}`
      const response = await fetch(target, { method, body: new URLSearchParams(fields) })
      if (response.ok) return await response.text()
      answers.push(await response.text())
    }
    throw new Error(answers.join('\n'))
  }

  const { accessToken } = JSON.parse(await send('POST', ['v3/auth/user/login', 'v1/auth/users/login'], login))
  await send('PUT', ['v1/ns/instance', 'v3/admin/ns/instance'], {
    accessToken,
    ...{ namespaceId: namespace, groupName: group, serviceName, clusterName: 'DEFAULT', ephemeral: true },
    ...{ ip: listed.host, port: listed.port, metadata: JSON.stringify(listed.metadata) },
    ...{ weight: listed.weight, enabled: true, ...change },
  })
}
