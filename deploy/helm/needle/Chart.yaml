apiVersion: v2
name: needle
description: Logs and traces of a request, stitched into one tree
type: application
version: 0.4.0
appVersion: 0.4.0
# `preStop.sleep` is on by default from 1.30 (PodLifecycleSleepAction in kube_features.go).
kubeVersion: ">=1.30.0-0"
annotations:
  licenses: Apache-2.0
