// Dubbo's znodes:
//
//   /dubbo/<interface>/providers/<percent-encoded URL>   ephemeral; one for each provider that registers by interface
//   /dubbo/mapping/<interface>                           the applications that provide it, separated by commas
//   /services/<application>/<host:port>                  ephemeral; an instance, with the revision of its exports
//   /dubbo/metadata/<application>/<revision>             the exports, unless the instance serves them itself
//
// A registry group takes the place of both `dubbo` and `services`, even if it is named `dubbo`.

export class DubboPaths {
  readonly root: string
  readonly mappings: string
  /** The parent of the applications. */
  readonly applications: string

  constructor(group: string | undefined) {
    this.root = `/${group ?? 'dubbo'}`
    this.mappings = `${this.root}/mapping`
    this.applications = `/${group ?? 'services'}`
  }

  providers(service: string): string {
    return `${this.root}/${encodeURIComponent(service)}/providers`
  }

  mapping(service: string): string {
    return `${this.mappings}/${service.replaceAll('/', '%2F')}`
  }

  instances(app: string): string {
    return `${this.applications}/${app}`
  }

  exports(app: string, revision: string): string {
    return `${this.root}/metadata/${app}/${revision}`
  }
}
