import type { Content } from './pages.ts'
import { type Language, pageOf } from './paths.ts'

/** An entry of the sidebar, as VitePress takes it. */
export interface Entry {
  text: string
  link?: string
  items?: Entry[]
  collapsed?: boolean
}

/**
 * Derives the sidebar from the manual's index. A `##` heading is a section, and a `###` heading is a group in
 * it. Their entries are the links in the first column of a table and the links of a list, in which a label
 * before a colon also makes a group. The index of a directory, such as the API's, is followed by the pages of
 * that directory that have no entry of their own.
 */
export function sidebarOf({ pages }: Content, language: Language): Entry[] {
  const textOf = (link: string): string => pages.get(link.slice(1)) ?? ''
  const index = textOf(`/${pageOf('docs/README.md', language)}`)
  const listed = new Set(
    index
      .split('\n')
      .flatMap(linksOf)
      .map(({ link }) => link),
  )

  function withSubpages(entry: Link): Entry {
    if (!entry.link.endsWith('/index.md')) return entry

    const directory = entry.link.slice(0, -'index.md'.length)
    const items = [...pages.keys()]
      .map((page) => `/${page}`)
      .filter((link) => link.startsWith(directory) && !listed.has(link))
      .map((link) => ({ text: labelOf(/^# (.*)/m.exec(textOf(link))?.[1] ?? link), link }))

    // They follow the order in which the directory's index mentions them.
    const position = ({ link }: Link): number => `${textOf(entry.link)}${link}`.indexOf(link)
    items.sort((a, b) => position(a) - position(b))
    return items.length > 0 ? { ...entry, items, collapsed: true } : entry
  }

  function entriesOf(line: string): Entry[] {
    const items = linksOf(line).map(withSubpages)
    const group = /^- ([^[]+)[:：]/.exec(line)?.[1]
    return group ? [{ text: labelOf(group), items, collapsed: true }] : items
  }

  /** The first section and its first group are open, so that a new reader sees where to start. */
  function sectionOf(markdown: string, position: number): Entry {
    const [own = '', ...groups] = markdown.split(/^### /m)
    const [heading = '', ...lines] = own.split('\n')
    const items = [...lines.flatMap(entriesOf), ...groups.map(sectionOf)]
    return { text: labelOf(heading), items, collapsed: position > 0 }
  }

  const [, ...sections] = index.split(/^## /m)
  return sections.map(sectionOf)
}

interface Link {
  readonly text: string
  readonly link: string
}

function linksOf(line: string): Link[] {
  const cellOrItem = /^(\|[^|]*|- .*)/.exec(line)?.[0] ?? ''
  return [...cellOrItem.matchAll(/\[([^\]]+)\]\(([^)]+)\)/g)].map(([, text = '', link = '']) => ({
    text: labelOf(text),
    link,
  }))
}

/** The theme inserts a label as HTML. */
function labelOf(markdown: string): string {
  return markdown.replace(/[`\\]/g, '').replaceAll('<', '&lt;')
}
