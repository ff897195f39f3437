apiVersion: v2
name: holdfast
description: A replicated key-value store that takes etcd's place
type: application
version: 0.1.0
kubeVersion: ">=1.25.0-0"
