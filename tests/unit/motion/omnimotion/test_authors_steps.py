"""A step of ``omnimotion`` and of both thesis variants against what their authors' trainers have computed.

The numbers come from ``train_one_step`` of qianqianwang68/omnimotion, marti-farre/Quasi-OmniFastTrack and
AliveGorilla/Master-thesis-Omnimotion-Optimization, in float64, with the weights and batches of ``authors_cases``. In
the last of these, our hash grid replaced tiny-cuda-nn, and the rectifier behind the encoding was made leaky like ours.
"""

import pytest

from tests.unit.motion.omnimotion.authors_cases import case, gradient_summary

pytestmark = pytest.mark.slow

AUTHORS = {  # by preset and step: the loss, and the summary of its gradient
    ("omnimotion", 2_000): (1.8797172, [28.92173, 15.59841, 12.59216, 15.76435, 0.1197319, 0.002887734]),
    ("omnimotion", 55_000): (8.6153238, [29.10144, 14.21489, 12.72367, 15.94161, 0.8461354, -1.086256]),
    ("omnimotion-lite", 2_000): (0.84647129, [8.672675, -5.480197, 0.5267303, -0.4088333, 0.04705392, -0.002072896]),
    ("omnimotion-lite", 55_000): (7.7314311, [71.60215, 20.8977, 0, 0, 1.017531, 0.01108161]),
    ("omnimotion-depth", 2_000): (1.8741993, [56.93312, 12.57821, 19.31472, 6.807751, 9.28814, 6.484924]),
}
CLOSE = 1e-3  # of a gradient's norm. They agree to 1e-4; the field's waves amplify the last bit of a float32 weight


@pytest.mark.parametrize(("name", "step"), AUTHORS)
def test_loss_and_gradients_are_the_authors(name, step):
    trainer, given = case(name, step)
    loss = sum(trainer.losses(given, trainer.plan(step))[0].values())
    expected_loss, expected = AUTHORS[name, step]
    assert loss.item() == pytest.approx(expected_loss, rel=1e-5)
    found = gradient_summary(trainer, loss)
    for k in range(0, len(expected), 2):
        assert found[k : k + 2] == pytest.approx(expected[k : k + 2], abs=CLOSE * expected[k])
