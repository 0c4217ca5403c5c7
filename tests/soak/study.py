"""A workload: Optuna runs trials, with its storage on SQLAlchemy. workloads.sh describes its files."""

import os
import time
from pathlib import Path
from urllib.parse import urlsplit

import optuna  # type: ignore[import-not-found]
from sqlalchemy.exc import SQLAlchemyError

PAUSE_SECONDS = 3


def run_trial(study: optuna.Study) -> None:
    start = time.time()
    trial = study.ask()
    value = trial.suggest_int("x", -1000, 1000) ** 2
    study.tell(trial, value)
    with open("optuna.journal", "a") as journal:
        journal.write(f"{study.study_name}:{trial.number}:{value} {start} {time.time()}\n")


def main() -> None:
    address = urlsplit(os.environ["DATABASE_URL"]).netloc
    storage = optuna.storages.RDBStorage(f"sqlite+ddb://:{os.environ['DDB_TOKEN']}@{address}?secure=true")
    study = None
    while not Path("stop").exists():
        # A new study each minute, because Optuna's own work grows with the trials of a study.
        name = f"minute-{time.time() // 60:.0f}"
        try:
            if study is None or study.study_name != name:
                sampler = optuna.samplers.RandomSampler()
                study = optuna.create_study(storage=storage, study_name=name, sampler=sampler, load_if_exists=True)
            run_trial(study)
        except (optuna.exceptions.StorageInternalError, SQLAlchemyError) as error:
            print(f"failed: {error.__cause__ or error}", flush=True)
        time.sleep(PAUSE_SECONDS)


if __name__ == "__main__":
    main()
