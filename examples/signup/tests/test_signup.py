import uuid

import pytest
import signup


@pytest.fixture
def email(tribunal):
    yield f"{uuid.uuid4()}@example.com"
    with signup.transaction() as cursor:
        cursor.execute("DELETE FROM accounts; DELETE FROM greetings")


@pytest.fixture
def tribunal_invariant():
    def check():
        with signup.transaction() as cursor:
            cursor.execute("SELECT email FROM accounts GROUP BY email HAVING count(*) > 1")
            assert cursor.fetchall() == []

    return check


@pytest.mark.tribunal_explore
def test_sign_up(email):
    assert signup.sign_up(email)
