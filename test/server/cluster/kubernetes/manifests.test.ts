// The mistakes that an API server accepts, because they lie between the objects, or between them and fenbu.
import { expect, test } from 'vitest'
import { serverCommand } from '../../../../src/tools/cli/verbs/server.ts'
import { documentedCommands, portOf, readManifests, variablesOf } from './manifests.ts'

const { statefulSet, container, podNames, headlessService, clientService, disruptionBudget } = readManifests()
const memberNames = podNames.map((pod) => `${pod}.${headlessService.metadata.name}`)

test('each variable of the pod is an option of fenbu server, which would ignore any other', () => {
  const known = serverCommand().options.map((option) =>
    `FENBU_SERVER_${option.name()}`.toUpperCase().replaceAll('-', '_'),
  )
  const names = container.env.map(({ name }) => name)
  expect(names.filter((name) => !known.includes(name))).toEqual(['POD_NAME', 'NODE_OPTIONS'])
})

test('each pod has the address that the headless Service gives it, and lists all members', () => {
  const addresses = memberNames.map((name) => `${name}:${portOf(container, 'fenbu')}`)
  expect(podNames.map((pod) => variablesOf(container, pod))).toMatchObject(
    addresses.map((address) => ({ FENBU_SERVER_ADDRESS: address, FENBU_SERVER_CLUSTER: addresses.join() })),
  )
})

test('the documented certificate has the names of the client Service and of all members', () => {
  const names = documentedCommands('openssl').flatMap((command) => command.match(/(?<=DNS:)[\w.-]+/g) ?? [])
  expect(names).toEqual([clientService.metadata.name, ...memberNames])
})

test('the pods start together, and can resolve each other before they are ready', () => {
  expect(statefulSet.spec.podManagementPolicy).toBe('Parallel')
  expect(headlessService.spec).toMatchObject({ clusterIP: 'None', publishNotReadyAddresses: true })
})

test('both Services and the disruption budget select the pods, and the budget keeps a majority', () => {
  const { labels } = statefulSet.spec.template.metadata
  expect(headlessService.spec.selector).toEqual(labels)
  expect(clientService.spec.selector).toEqual(labels)
  expect(disruptionBudget.spec.selector.matchLabels).toEqual(labels)
  expect(disruptionBudget.spec.maxUnavailable).toBeLessThan(podNames.length / 2)
})
