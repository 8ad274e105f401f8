import { readFileSync } from 'node:fs'
import { parseAllDocuments } from 'yaml'

/** The objects of the manifests. Like kubectl, it reads YAML 1.1, in which `0440` is octal. */
export function readManifests() {
  const text = readFileSync('docs/operating/deploy/kubernetes.yaml', 'utf8')
  const objects = parseAllDocuments(text, { version: '1.1' }).map((document) => {
    if (document.errors.length > 0) throw document.errors[0]
    return document.toJS()
  })
  const find = (kind, name) => objects.find((object) => object.kind === kind && object.metadata.name === name)
  const statefulSet = find('StatefulSet', 'fenbu')
  const podSpec = statefulSet.spec.template.spec
  return {
    objects,
    statefulSet,
    podSpec,
    container: podSpec.containers[0],
    podNames: Array.from({ length: statefulSet.spec.replicas }, (_, ordinal) => `fenbu-${ordinal}`),
    headlessService: find('Service', statefulSet.spec.serviceName),
    clientService: find('Service', 'fenbu'),
    disruptionBudget: find('PodDisruptionBudget', 'fenbu'),
  }
}

/** The variables of a pod's container. As in Kubernetes, `$(NAME)` stays as it is unless an earlier entry defines it. */
export function variablesOf(container, podName: string): Record<string, string> {
  const fields = { 'metadata.name': podName }
  const variables = {}
  for (const { name, value, valueFrom } of container.env)
    variables[name] = valueFrom
      ? fields[valueFrom.fieldRef.fieldPath]
      : value.replaceAll(/\$\((\w+)\)/g, (reference, other) => variables[other] ?? reference)
  return variables
}

/** The variables that Kubernetes adds to every pod in the namespace of a Service. */
export function serviceLinks({ metadata, spec }, address: string): Record<string, string> {
  const prefix = metadata.name.toUpperCase().replaceAll('-', '_')
  const [{ name, port }] = spec.ports
  return {
    [`${prefix}_SERVICE_HOST`]: address,
    [`${prefix}_SERVICE_PORT`]: `${port}`,
    [`${prefix}_SERVICE_PORT_${name.toUpperCase()}`]: `${port}`,
    [`${prefix}_PORT`]: `tcp://${address}:${port}`,
    [`${prefix}_PORT_${port}_TCP`]: `tcp://${address}:${port}`,
    [`${prefix}_PORT_${port}_TCP_PROTO`]: 'tcp',
    [`${prefix}_PORT_${port}_TCP_PORT`]: `${port}`,
    [`${prefix}_PORT_${port}_TCP_ADDR`]: address,
  }
}

/** The number of the container's port that a probe or a Service refers to by name. */
export function portOf(container, name: string): number {
  return container.ports.find((port) => port.name === name).containerPort
}

/** The commands of the section on Kubernetes in the deployment guide that start with `prefix`. */
export function documentedCommands(prefix: string): string[] {
  const section = readFileSync('docs/operating/deploying.md', 'utf8').split('\n### Kubernetes\n')[1]
  const commands = /```sh\n(.*?)```/s.exec(section)![1].split('\n')
  return commands.filter((command) => command.startsWith(prefix))
}
