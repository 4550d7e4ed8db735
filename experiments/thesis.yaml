# The five changes that a master's thesis (AliveGorilla on GitHub) makes to OmniMotion, one at a time.
# Smoothness and the encoding hardly act in the small model, so judge those two with the full-size one.
# For the full-size model on a GPU, replace omnimotion-fast by omnimotion. See docs/experiments.md.
#   everypoint init --experiment thesis
seeds: [0, 1, 2]
overlay: {enabled: false}
variants:
  baseline: {preset: omnimotion-fast, model: {sampler: {mining: error-maps}}}
  no-smoothness: {preset: baseline, model: {losses: {acceleration: 0}}}
  accumulated-errors: {preset: baseline, model: {sampler: {mining: accumulated, hard_share: 1}}}
  periodic-encoding: {preset: baseline, model: {field: {encoding: periodic-63, damp_waves: true}}}
  frozen-codes: {preset: baseline, model: {nvp: {freeze_code: 0.4}}}
  hash-grid: {preset: baseline, model: {nvp: {code: hash}}}
