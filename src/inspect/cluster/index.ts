export { ClusterMonitor } from './cluster-monitor.ts'
export { surveyCluster } from './survey.ts'
