// These read the generated pages, which generated.long.test.ts compares with the source.
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { globSync } from '../../scripts/glob.js'

/** Types of options whose names do not say so. */
const OTHER_TYPES = [
  ...['AppCertificates', 'CallMatch', 'InboxDelivery', 'IncomingCallChanges', 'InstanceChange'],
  ...['InstanceDescription', 'OutgoingCallChanges', 'PublishTo', 'QueueBinding', 'ReplicatedSource'],
  ...['RouteTarget', 'RoutingRule', 'Rule', 'RuleDocument', 'SpringRequestInit', 'TestUser'],
]

const sections = globSync('docs/reference/api', (path) => path.endsWith('.md'))
  .flatMap((page) => readFileSync(page, 'utf8').split(/^### /m).slice(1))
  .map((text) => ({ type: /^\w*/.exec(text)[0], text }))
const isOptionType = (type) => /^[A-Z]\w*Options?$/.test(type) || OTHER_TYPES.includes(type)

/** The fields of an option type, or those of the parameters that declare their options inline. */
function optionsOf({ type, text }) {
  const cellsOf = (line) => line.slice(2, -2).split(' | ')
  return (text.match(/^(\|.*\n)+/gm) ?? []).flatMap((table) => {
    const [header, , ...rows] = table.trimEnd().split('\n').map(cellsOf)
    const hasFields = isOptionType(type) && ['Property', 'Name'].includes(header[0])
    return rows
      .filter(([name]) => hasFields || /^`(options|__namedParameters)\./.test(name))
      .map((cells) => ({
        name: `${type} ${/`(.*?)`/.exec(cells[0])[1]}`,
        description: cells[header.indexOf('Description')] ?? '-',
      }))
  })
}

it('every option has a description in the API reference', () => {
  const options = sections.flatMap(optionsOf)
  expect(options.length).toBeGreaterThan(600)
  expect(options.filter(({ description }) => description === '-').map(({ name }) => name)).toEqual([])
  expect(sections.map(({ type }) => type)).toEqual(expect.arrayContaining(OTHER_TYPES))
})

it('no option type is shown as a bare object, which would hide its fields', () => {
  const hidden = sections.filter(({ type, text }) => isOptionType(type) && /^> .*`object` &/m.test(text))
  expect(hidden.map(({ type }) => type)).toEqual([])
})

it('every option has a description in the configuration reference', () => {
  expect(readFileSync('docs/reference/configuration.md', 'utf8').match(/^\|.*\| *\|$/gm)).toBeNull()
})
