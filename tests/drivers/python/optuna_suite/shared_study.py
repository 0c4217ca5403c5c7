"""Optimizes one study with a process for each URL in the arguments."""

import multiprocessing
import sys

import optuna

TRIALS = 60


def objective(trial):
    return (trial.suggest_float("x", -10, 10) - 2) ** 2


def work(url, barrier):
    study = optuna.load_study(study_name="shared", storage=url)
    barrier.wait(timeout=120)
    study.optimize(objective, n_trials=TRIALS // barrier.parties)


if __name__ == "__main__":
    urls = sys.argv[1:]
    study = optuna.create_study(study_name="shared", storage=urls[0])
    context = multiprocessing.get_context("spawn")
    barrier = context.Barrier(len(urls))
    workers = [context.Process(target=work, args=(url, barrier)) for url in urls]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    assert [worker.exitcode for worker in workers] == [0] * len(urls)
    trials = study.get_trials(states=[optuna.trial.TrialState.COMPLETE])
    assert all(trial.value == (trial.params["x"] - 2) ** 2 for trial in trials)
    assert study.best_value == min(trial.value for trial in trials)
    print([trial.number for trial in trials])
