// A real API server of Kubernetes validates the manifests. It has no controllers and no nodes, so it starts no pod.
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { freePort } from '../../../free-port.ts'
import { condaPrefix } from '../../../interop/conda.ts'
import { startEngine } from '../../../interop/engine-process.ts'
import { startRealEtcd } from '../../../interop/real-etcd.ts'
import { readManifests } from './manifests.ts'

const NAMESPACE = 'shop'
const token = randomUUID()
const folder = mkdtempSync(join(tmpdir(), 'fenbu-api-server-'))
const port = await freePort()
let etcd: Awaited<ReturnType<typeof startRealEtcd>>
let apiServer: Awaited<ReturnType<typeof startEngine>>

beforeAll(async () => {
  etcd = await startRealEtcd()
  apiServer = await startApiServer()
  const isReady = async () => expect((await call('GET', '/api/v1/namespaces/default')).status).toBe(200)
  await vi.waitFor(isReady, { timeout: 60_000 })

  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
  const namespace = await call('POST', '/api/v1/namespaces', { metadata: { name: NAMESPACE, labels } })
  expect(namespace.status).toBe(201)
})

afterAll(async () => {
  await apiServer?.end()
  await etcd?.stop()
  rmSync(folder, { recursive: true })
})

test('the API server accepts every object and the pod without a warning, in a restricted namespace', async () => {
  expect(await problemsOf(readManifests())).toEqual([])
})

test.each([
  ['an unknown field', ({ podSpec }) => (podSpec.securityContext.fsgroup = 1000), 'unknown field'],
  [
    'a value of the wrong type',
    ({ container }) => (container.env[1].value = 9430),
    'cannot unmarshal number',
  ],
  ['a mount without a volume', ({ podSpec }) => podSpec.volumes.pop(), 'Not found: "tls"'],
  ['a pod that may be root', ({ podSpec }) => delete podSpec.securityContext.runAsNonRoot, 'PodSecurity'],
  [
    'a selector that misses the pods',
    ({ statefulSet }) => (statefulSet.spec.selector.matchLabels = { app: 'other' }),
    'does not match template',
  ],
])('the API server refuses %s', async (_, spoil, message) => {
  const manifests = readManifests()
  spoil(manifests)
  expect(await problemsOf(manifests)).toContainEqual(expect.stringContaining(message))
})

/** The refusals and warnings of a dry run that creates each object, and the first pod of the StatefulSet. */
async function problemsOf({ objects, statefulSet }): Promise<string[]> {
  const problems = []
  for (const object of [...objects, firstPodOf(statefulSet)]) {
    const api = object.apiVersion === 'v1' ? '/api/v1' : `/apis/${object.apiVersion}`
    const path = `${api}/namespaces/${NAMESPACE}/${object.kind.toLowerCase()}s`
    const { status, body, warning } = await call('POST', `${path}?dryRun=All&fieldValidation=Strict`, object)
    if (status !== 201) problems.push(body.message)
    if (warning !== undefined) problems.push(warning)
  }
  return problems
}

/** The API server checks volume mounts and enforces pod security only when a controller creates the pod. */
function firstPodOf({ metadata, spec }) {
  const name = `${metadata.name}-0`
  const claims = spec.volumeClaimTemplates.map((claim) => ({
    name: claim.metadata.name,
    persistentVolumeClaim: { claimName: `${claim.metadata.name}-${name}` },
  }))
  const podSpec = spec.template.spec
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { ...spec.template.metadata, name },
    spec: {
      ...podSpec,
      hostname: name,
      subdomain: spec.serviceName,
      volumes: [...claims, ...podSpec.volumes],
    },
  }
}

function startApiServer() {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  writeFileSync(join(folder, 'accounts.key'), privateKey.export({ type: 'sec1', format: 'pem' }))
  writeFileSync(join(folder, 'tokens.csv'), `${token},test,test,system:masters\n`)
  const options = {
    'etcd-servers': etcd.url.replace('etcd:', 'http:'),
    'bind-address': '127.0.0.1',
    'advertise-address': '127.0.0.1',
    // The default reconciler refuses a loopback address.
    'endpoint-reconciler-type': 'none',
    'secure-port': port,
    'cert-dir': folder,
    'token-auth-file': join(folder, 'tokens.csv'),
    'service-cluster-ip-range': '10.96.0.0/24',
    'service-account-issuer': 'test',
    'service-account-key-file': join(folder, 'accounts.key'),
    'service-account-signing-key-file': join(folder, 'accounts.key'),
    // It needs a controller that creates each namespace's default account.
    'disable-admission-plugins': 'ServiceAccount',
  }
  return startEngine(
    join(condaPrefix('kubernetes-server'), 'bin/kube-apiserver'),
    Object.entries(options).map(([name, value]) => `--${name}=${value}`),
    (output) => output.includes('Serving securely'),
  )
}

async function call(method, path, object = undefined) {
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
  const ca = readFileSync(join(folder, 'apiserver.crt'))
  const sent = request({ host: '127.0.0.1', port, method, path, headers, ca, agent: false })
  const [response] = await once(sent.end(JSON.stringify(object)), 'response')
  return { status: response.statusCode, body: await json(response), warning: response.headers.warning }
}
