# A sweep in 16 shards, as an Indexed Job. The results are on a persistent volume, so an evicted pod resumes its shard.
# Name an image that has your program and scenarios, and a claim that all pods can write to.
apiVersion: batch/v1
kind: Job
metadata:
  name: sweep
spec:
  completions: 16
  parallelism: 16
  completionMode: Indexed
  backoffLimitPerIndex: 3
  maxFailedIndexes: 16
  podFailurePolicy:
    rules:
      # A retry helps only after an interruption (6) or a problem with the machine (7).
      - action: FailIndex
        onExitCodes: { operator: In, values: [1, 2, 3, 4, 5] }
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: sweep
          image: registry.example.com/stormproof:latest
          command: ["/bin/sh", "-c"]
          args:
            - >-
              exec stormproof sweep scenarios/fast --seeds 0..1000000 --shard $((JOB_COMPLETION_INDEX + 1))/16
              --out /results/$JOB_COMPLETION_INDEX --resume
          volumeMounts: [{ name: results, mountPath: /results }]
      volumes:
        - name: results
          persistentVolumeClaim: { claimName: sweep-results }
