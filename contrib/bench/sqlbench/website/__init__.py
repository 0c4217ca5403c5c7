"""The Django site of contrib/bench/application: a forum for logged-in users."""
