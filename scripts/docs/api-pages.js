import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Application, Converter, ReflectionKind } from 'typedoc'
import { configurationPage } from './configuration-page.js'
import { GENERATED } from './markdown.js'

/** The API reference by TypeDoc, one page for each entry point, and the configuration page. Returns `[path, text]` pairs. */
export async function apiPages(directory) {
  const out = mkdtempSync(join(tmpdir(), 'fenbu-api-'))
  try {
    const app = await Application.bootstrapWithPlugins(typedocOptions(out))
    app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => nameModules(project))
    const project = await app.convert()
    if (!project) throw new Error('TypeDoc could not read the source')
    await app.generateOutputs(project)
    const pages = new Map(readdirSync(out).map((name) => [name, readFileSync(join(out, name), 'utf8')]))
    return [
      ...[...pages.keys()].map((name) => [
        `${directory}/${name}`,
        `${GENERATED}\n${withCorrectAnchors(name, pages)}`,
      ]),
      ['docs/reference/configuration.md', configurationPage(project)],
    ]
  } finally {
    rmSync(out, { recursive: true })
  }
}

/**
 * TypeDoc reserves the anchor `apphealth` for the member `App.health`, whose heading is only `health`, and so links the type
 * `AppHealth` as `#apphealth-1`. This removes the suffix from links to a heading that occurs only once in its page.
 */
function withCorrectAnchors(name, pages) {
  return pages.get(name).replaceAll(/\]\(([\w.-]*)#(\w+)-1\)/g, (link, file, anchor) => {
    const headings = pages.get(file || name).match(new RegExp(`^#+ ${anchor}\\W*$`, 'gim'))
    return headings?.length === 1 ? `](${file}#${anchor})` : link
  })
}

function typedocOptions(out) {
  const { exports } = JSON.parse(readFileSync('package.json', 'utf8'))
  return {
    name: 'API reference',
    entryPoints: Object.values(exports).flatMap((entry) => entry['fenbu-src'] ?? []),
    tsconfig: join(import.meta.dirname, 'tsconfig.json'),
    plugin: [import.meta.resolve('typedoc-plugin-markdown')],
    out,
    readme: 'none',
    router: 'module',
    flattenOutputFiles: true,
    disableSources: true,
    excludeInternal: true,
    excludeExternals: true,
    skipErrorChecking: true,
    logLevel: 'Error',
    hidePageHeader: true,
    hideBreadcrumbs: true,
    parametersFormat: 'table',
    interfacePropertiesFormat: 'table',
    classPropertiesFormat: 'table',
    typeAliasPropertiesFormat: 'table',
    typeDeclarationFormat: 'table',
    propertyMembersFormat: 'table',
    tableColumnSettings: { hideInherited: true, hideModifiers: true, hideOverrides: true },
  }
}

/** Names each module as users import it. */
function nameModules(project) {
  for (const module of project.getChildrenByKind(ReflectionKind.Module)) {
    const directory = module.name === 'index' ? 'src' : `src/${module.name}`
    module.name = directory.replace('server/storage', 'storage').replace('src', 'fenbu')
  }
}
