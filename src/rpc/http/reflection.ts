import { describeService, type ProvidedService, VersionRange } from '../core/index.ts'
import type { Backend } from './backend.ts'
import { type DescribedService, documentOf } from './open-api/document.ts'
import { requestInvalid } from './request-invalid.ts'

/** Returns the body of `GET /` or `GET /openapi.json`. Throws `RPC_REQUEST_INVALID`. */
export function reflect({ reflected, requiresAuthentication }: Backend, url: URL): object {
  if (reflected === undefined)
    throw requestInvalid(
      404,
      `GET ${url.pathname}: this server does not list its services (reflection: false)`,
    )
  if (url.pathname === '/') return { services: reflected.all().map(describeService) }

  const group = url.searchParams.get('group') ?? 'default'
  const version = url.searchParams.get('version') ?? '*'
  const range = VersionRange.tryParse(version)
  if (range === undefined)
    throw requestInvalid(400, `the version ${JSON.stringify(version)} is not a range such as ^1.2`)

  // A path has one operation, so the document has the version of each service that such a call would reach.
  const isReached = (one: ProvidedService): boolean => reflected.find(one.service, group, range) === one
  const provided = reflected.all()
  return documentOf(provided.filter(isReached).map(described), {
    authentication: requiresAuthentication ? 'required' : 'none',
    problems: provided.filter((one) => !isReached(one)).map(omission),
  })
}

function described({ service, group, version, methods }: ProvidedService): DescribedService {
  return { name: service, group, version, methods: [...methods.values()] }
}

function omission({ service, group, version }: ProvidedService): string {
  const query = new URLSearchParams({ group, version })
  return `${service} ${version} of the group ${group} is left out: /openapi.json?${query} describes it`
}
