#!/bin/sh
# A sweep in 16 shards, as a Slurm job array: `sbatch slurm.sh`. A requeued task resumes its shard.
# Keep --run-limit below the 60 seconds between the signal and the kill, so that the sweep can save its results.
#SBATCH --job-name=sweep
#SBATCH --array=1-16
#SBATCH --cpus-per-task=8
#SBATCH --time=02:00:00
#SBATCH --signal=TERM@60
#SBATCH --requeue
exec srun stormproof sweep scenarios/fast --seeds 0..1000000 --jobs "$SLURM_CPUS_PER_TASK" \
  --shard "$SLURM_ARRAY_TASK_ID/16" --out "results/$SLURM_ARRAY_TASK_ID" --resume
