import type { DefaultTheme, UserConfig } from 'vitepress'
import { CHINESE_SEARCH, CHINESE_THEME } from './chinese.ts'
import { sidebarOf } from './navigation.ts'
import { type Content, collectContent } from './pages.ts'
import { type Language, pageOf, REPOSITORY, STAGING } from './paths.ts'
import { MARKDOWN } from './rendering.ts'
import { boostDocument, processTerm, tokenize } from './search.ts'

const LAB_ICON = 'lab/web/lab/page/icon.svg'
const LABELS = {
  en: { manual: 'Manual', lab: 'Lab', changelog: 'Changelog' },
  'zh-CN': { manual: '手册', lab: '实验室', changelog: '变更日志' },
}

export function siteConfig(): UserConfig<DefaultTheme.Config> {
  const content = collectContent(REPOSITORY)
  return {
    title: 'fenbu',
    srcDir: STAGING,
    markdown: MARKDOWN,
    // Otherwise every page contains the sidebars of both languages as data.
    metaChunk: true,
    transformHead: ({ siteData }) => [['link', { rel: 'icon', href: siteData.base + LAB_ICON }]],
    // The search indexes are large, but a browser loads one only when the reader searches.
    vite: { build: { chunkSizeWarningLimit: 5000 } },
    locales: {
      root: {
        label: 'English',
        lang: 'en',
        description: 'A distributed-systems toolkit for TypeScript',
        themeConfig: menusOf(content, 'en'),
      },
      'zh-CN': {
        label: '简体中文',
        lang: 'zh-CN',
        description: 'TypeScript 分布式系统工具包',
        themeConfig: { ...CHINESE_THEME, ...menusOf(content, 'zh-CN') },
      },
    },
    themeConfig: {
      logo: `/${LAB_ICON}`,
      outline: [2, 3],
      notFound: { quote: 'The page may have moved. Try the search.' },
      search: {
        provider: 'local',
        options: {
          detailedView: true,
          locales: { 'zh-CN': CHINESE_SEARCH },
          miniSearch: {
            options: { tokenize, processTerm },
            searchOptions: { boostDocument, fuzzy: 0.1, boost: { title: 4, titles: 1, text: 1.5 } },
          },
        },
      },
    },
  }
}

function menusOf(content: Content, language: Language): DefaultTheme.Config {
  const labels = LABELS[language]
  // Only a build in GitHub Actions knows the repository that the pages tell the reader to clone.
  const { GITHUB_SERVER_URL: server, GITHUB_REPOSITORY: repository } = process.env
  return {
    sidebar: sidebarOf(content, language),
    nav: [
      { text: labels.manual, link: `/${pageOf('docs/README.md', language)}` },
      { text: 'API', link: `/${pageOf('docs/reference/api/README.md', language)}` },
      { text: labels.lab, link: `/lab/?lang=${language}#gallery`, target: '_self' },
      { text: labels.changelog, link: `/${pageOf('CHANGELOG.md', language)}` },
      ...(server && repository ? [{ text: 'GitHub', link: `${server}/${repository}` }] : []),
    ],
  }
}
