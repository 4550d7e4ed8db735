# The tables of README.md and RESULTS.md that summarise suites. benchmarks/workflow/tables.py describes the keys.

headline:
  suite: whole
  trackers: [BootsTAPNext, CoTracker3, quick, motion-model, cadex-fast, omnimotion-fast, live, lucas-kanade]
  columns:
    - {title: mean AJ, value: aj}
    - {title: india, value: aj, clips: [india]}
    - &judo {title: judo, value: aj, clips: [judo]}
    - &camel {title: camel, value: aj, clips: [camel]}
    - &bmx {title: bmx-trees, value: aj, clips: [bmx-trees]}

whole:
  suite: whole
  columns:
    - &aj {title: AJ, value: aj}
    - {title: δ avg, value: delta}
    - {title: OA, value: oa}
    - &india {title: "AJ, india", value: aj, clips: [india]}
    - *judo
    - *camel
    - *bmx
    - {title: "within 4 px before an occlusion, %", value: before, digits: 0}
    - {title: "after it, %", value: after, digits: 0}
    - &time {title: ms per frame, value: seconds, per: frames, times: 1000, digits: 1}

short:
  suite: short
  columns:
    - *aj
    - &worst {title: worst clip, value: aj, by: min}
    - *time

raft:
  suite: raft
  columns: [*aj, *india, *judo, *camel, *bmx, *time]

robots:
  suite: robots
  columns:
    - *aj
    - {title: moving points, value: aj_moving}
    - {title: resting points, value: aj_resting}
    - *worst
    - {title: "AJ, three clips", value: aj, clips: [bin-picking-0, door-open-0, hammer-0]}
    - {title: the same with noise, value: aj, suite: noisy-robots}
    - *time

long:
  suite: long
  columns:
    - *aj
    - {title: kitchen, value: aj, clips: [kitchen]}
    - {title: car, value: aj, clips: [car]}
    - {title: chessboard, value: aj, clips: [chessboard]}
    - {title: box, value: aj, clips: [box]}
    - {title: AJ_RD, value: aj_rd}
    - {title: "found again in kitchen, %", value: found_again, clips: [kitchen], digits: 0}
    - {title: "in car, %", value: found_again, clips: [car], digits: 0}
    - {title: "absent but called visible, %", value: absent_shown}
    - {title: "right at 0.9, %", value: sure_found, per: sure, times: 100}
    - *time

easy:
  suite: easy
  columns:
    - {title: "scenes that pass, %", value: passed, times: 100, digits: 0}
    - {title: "frames that pass in the worst scene, %", value: exact, by: min, digits: 0}

balls:
  suite: balls
  columns:
    - &followed {title: "followed, %", value: followed, digits: 0}
    - &least {title: "in the worst clip, %", value: followed, by: min, digits: 0}
    - &far {title: "far off, %", value: misleading}
    - {<<: *followed, title: "rendered: followed, %", suite: rendered-balls}
    - {<<: *far, title: "rendered: far off, %", suite: rendered-balls}

identical:
  suite: identical
  columns:
    - *followed
    - *least
    - *far
    - {title: "on another thing at 0.9, %", value: sure_on_another, per: sure, times: 100}

fields:
  suite: fields
  columns:
    - {title: X-ray markers, value: aj, clips: [xray-*]}
    - {title: a drive from KITTI, value: aj, clips: [drive]}
    - {title: seven bronchoscopies, value: aj, clips: [airway-*]}

badja:
  suite: badja
  columns:
    - {title: PCK-T, value: pck_t}
    - {title: right and called visible, value: pck_t_visible}
    - {title: bear, value: pck_t, clips: [bear]}
    - {title: camel, value: pck_t, clips: [camel]}
    - {title: cows, value: pck_t, clips: [cows]}
    - {title: dog, value: pck_t, clips: [dog]}
    - {title: dog-agility, value: pck_t, clips: [dog-agility]}
    - {title: horsejump-high, value: pck_t, clips: [horsejump-high]}
    - {title: horsejump-low, value: pck_t, clips: [horsejump-low]}

flies:
  suite: flies
  columns:
    - {title: "head, thorax and eyes, %", value: head, digits: 0}
    - {title: "abdomen and wings, %", value: abdomen, digits: 0}
    - {title: "legs, %", value: legs, digits: 0}
    - *time

confidence:
  suite: whole
  trackers: [draft, live, quick, motion-model, cadex-fast, omnimotion-fast]
  columns:
    - {title: below 0.5, value: right_0, per: shown_0, times: 100, digits: 0}
    - {title: 0.5 to 0.7, value: right_50, per: shown_50, times: 100, digits: 0}
    - {title: 0.7 to 0.9, value: right_70, per: shown_70, times: 100, digits: 0}
    - &sure {title: from 0.9, value: right_90, per: shown_90, times: 100, digits: 0}
    - {<<: *sure, title: "from 0.9, short clips", suite: short}
    - {<<: *sure, title: robots, suite: robots}
    - {<<: *sure, title: BADJA, suite: badja}
    - {<<: *sure, title: flies, suite: flies}

speed:
  suite: speed
  columns:
    - {<<: *time, title: 1 point, clips: [camel-1]}
    - {<<: *time, title: 25 points, clips: [camel-25]}
    - {<<: *time, title: "1,000 points", clips: [camel-1000]}
    - {<<: *time, title: 25 points at 480p, clips: [camel-480p]}
    - {<<: *time, title: 25 points at 1080p, clips: [camel-1080p]}
