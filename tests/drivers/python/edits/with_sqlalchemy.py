"""Creates the accounts of edits.mjs, or prints what SQLAlchemy's filters find. Arguments: URL create|find ID..."""

import json
import sys
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from uuid import UUID

from sqlalchemy import Numeric, create_engine, select
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

url, step = sys.argv[1:3]
ids = [UUID(key) for key in sys.argv[3:]]
session = Session(create_engine(url))


class Base(DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "account"
    id: Mapped[UUID] = mapped_column(primary_key=True)
    name: Mapped[str] = mapped_column(default="old")
    created: Mapped[datetime]
    seen: Mapped[datetime] = mapped_column(nullable=True)
    paid: Mapped[bool] = mapped_column(default=False)
    balance: Mapped[Decimal] = mapped_column(Numeric(10, 2), default=Decimal("0.1"))


def find(*filters):
    return sorted(account.name for account in session.scalars(select(Account).where(*filters)))


if step == "create":
    Base.metadata.create_all(session.connection())
    session.add_all(Account(id=key, created=datetime(2020, 5, 6, 7, 8, 9, tzinfo=timezone.utc)) for key in ids[:2])
else:
    now = datetime.now(timezone.utc)
    found = {
        "ids": find(Account.id.in_(ids)),
        "sameTime": find(Account.created.in_(session.scalars(select(Account.created)).all())),
        "lastHour": find(Account.created.between(now - timedelta(hours=1), now)),
        "importedDate": find(Account.created == datetime(2021, 1, 31, tzinfo=timezone.utc)),
        "paid": find(Account.paid),
        "balance": find(Account.balance == Decimal("0.3")),
        "seen": find(Account.seen > now, Account.seen == session.get(Account, ids[0]).seen),
    }
    print(json.dumps(found))
session.commit()
