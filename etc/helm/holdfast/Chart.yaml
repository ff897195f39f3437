apiVersion: v2
name: holdfast
description: A replicated key-value store that takes etcd's place
type: application
version: 0.5.0
appVersion: "0.17.0"
keywords: [key-value, raft, etcd, consul]
kubeVersion: ">=1.25.0-0"
