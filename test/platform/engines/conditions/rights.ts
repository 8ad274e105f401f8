import { readFileSync } from 'node:fs'

/** The rows of the table of rights on a page. `rights` holds the code spans of the last column. */
export function rightsTable(page = 'docs/reference/engines.md', heading = 'Rights') {
  const section = readFileSync(page, 'utf8')
    .split('\n## ')
    .find((text) => text.startsWith(`${heading}\n`))
  const rows = section.split('\n').filter((line) => line.startsWith('| '))
  return rows.slice(1).map((row) => {
    const [engines, modules, rights] = row.slice(2, -2).split(' | ')
    return {
      engines: engines.split(/, |、/),
      modules: modules.replace('全部', 'all').split(/, |、/),
      rights: [...rights.matchAll(/`([^`]+)`/g)].map(([, code]) => code.replaceAll('\\|', '|')),
    }
  })
}

/** The rights that the engine reference lists for a module on an engine. */
export function rightsOf(engine: string, module: string): string[] {
  return rightsTable()
    .filter(
      ({ engines, modules }) =>
        engines.includes(engine) && (modules.includes(module) || modules[0] === 'all'),
    )
    .flatMap(({ rights }) => rights)
}
