export { demoModule } from './demo-module.ts'
export { PACKAGE_VERSION } from './package-version.ts'
export { conceptFile, consoleFile, labFile, labPaths } from './page-files.ts'
export { startThread } from './threads.ts'
