//! The distances of two vectors.
//!
//! A compiler may not reorder a sum of floats, so one running sum would use no vector instructions. Here each of `LANES`
//! sums takes every 64th term, which does, and their fixed order gives the same bits on every processor. With up to 4,096
//! numbers, a term passes fewer than 70 roundings to 32 bits, so a sum is off by at most 4.2e-6 of its terms' magnitudes.
//! The rest is done in 64 bits, in which the product of two norms does not overflow.

use ddb_model::{DIMENSION_BYTES, Metric};

const LANES: usize = 64;

/// The distance of two blobs of the same length; `None` if it is not finite.
pub(super) fn distance(metric: Metric, left: &[u8], right: &[u8]) -> Option<f64> {
    debug_assert!(left.len() == right.len() && left.len().is_multiple_of(DIMENSION_BYTES));
    let distance = match metric {
        Metric::Cosine => {
            let [product, left_square, right_square] = sums(left, right, |a, b| [a * b, a * a, b * b]);
            let norms = Some((left_square * right_square).sqrt()).filter(|norms| norms.is_normal())?;
            (1.0 - product / norms).clamp(0.0, 2.0)
        }
        Metric::L2 => {
            let [square] = sums(left, right, |a, b| [(a - b) * (a - b)]);
            square.sqrt()
        }
    };
    distance.is_finite().then_some(distance)
}

/// The sums of the `terms` of all pairs of numbers.
fn sums<const N: usize>(left: &[u8], right: &[u8], terms: impl Fn(f32, f32) -> [f32; N]) -> [f64; N] {
    let mut lanes = [[0.0; LANES]; N];
    let (left, right) = (left.as_chunks().0, right.as_chunks().0);
    for (left, right) in left.chunks(LANES).zip(right.chunks(LANES)) {
        for (lane, (left, right)) in (0..LANES).zip(left.iter().zip(right)) {
            let terms = terms(f32::from_le_bytes(*left), f32::from_le_bytes(*right));
            for (sums, term) in lanes.iter_mut().zip(terms) {
                sums[lane] += term;
            }
        }
    }
    lanes.map(pairwise_sum)
}

fn pairwise_sum(mut sums: [f32; LANES]) -> f64 {
    for half in [LANES / 2, LANES / 4, LANES / 8] {
        for lane in 0..half {
            sums[lane] += sums[lane + half];
        }
    }
    sums[..LANES / 8].iter().copied().map(f64::from).sum()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn of(metric: Metric, left: &[f32], right: &[f32]) -> Option<f64> {
        let blob = |numbers: &[f32]| Vec::from_iter(numbers.iter().flat_map(|number| number.to_le_bytes()));
        distance(metric, &blob(left), &blob(right))
    }

    fn assert_accurate(left: &[f32], right: &[f32]) {
        let sum = |term: fn(f64, f64) -> f64| -> f64 {
            left.iter().zip(right).map(|(a, b)| term(f64::from(*a), f64::from(*b))).sum()
        };
        let cosine = 1.0 - sum(|a, b| a * b) / (sum(|a, _| a * a) * sum(|_, b| b * b)).sqrt();
        for (metric, exact) in [(Metric::Cosine, cosine), (Metric::L2, sum(|a, b| (a - b) * (a - b)).sqrt())] {
            let found = of(metric, left, right).unwrap();
            assert!((found - exact).abs() <= 1e-5 * exact.max(1.0), "{metric:?}: {found} for {exact}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(30))]

        #[test]
        fn distances_are_accurate_at_any_length_and_scale(
            pairs in prop::collection::vec((-1.0..1.0_f32, -1.0..1.0_f32), 0..4_096),
            exponents in (-9..=9, -9..=9),
        ) {
            let scales = (10_f32.powi(exponents.0), 10_f32.powi(exponents.1));
            let scaled = pairs.iter().chain(&[(1.0, -1.0)]).map(|(a, b)| (a * scales.0, b * scales.1));
            let (left, right): (Vec<f32>, Vec<f32>) = scaled.unzip();
            assert_accurate(&left, &right);
        }
    }

    /// Each small term is just under half a unit in the last place of its lane, and so is lost there.
    #[test]
    fn small_terms_after_a_large_one_stay_within_the_bound() {
        let vector = |small: f32| Vec::from_iter((0..4_096).map(|at| if at < LANES { 1.0 } else { small }));
        assert_accurate(&vector(2.44e-4), &vector(-2.44e-4));
    }

    #[test]
    fn a_distance_that_is_not_finite_is_null() {
        for (metric, left, right) in [
            (Metric::Cosine, &[][..], &[][..]),
            (Metric::Cosine, &[0.0], &[1.0]),
            (Metric::Cosine, &[3e38], &[1.0]),
            (Metric::Cosine, &[f32::NAN], &[1.0]),
            (Metric::L2, &[f32::INFINITY], &[1.0]),
        ] {
            assert_eq!(of(metric, left, right), None, "{metric:?} of {left:?}");
        }
        assert_eq!(of(Metric::L2, &[], &[]), Some(0.0));
    }

    #[test]
    fn every_processor_gives_these_bits() {
        let vector = |step: u16| Vec::from_iter((0..1_531).map(|at: u16| f32::from(at * step % 199) / 99.0 - 1.0));
        let bits = [Metric::Cosine, Metric::L2].map(|metric| of(metric, &vector(7), &vector(31)).unwrap().to_bits());
        assert_eq!(bits, [4_607_200_819_611_032_586, 4_629_722_791_955_423_901]);
        assert_eq!(of(Metric::Cosine, &vector(7), &vector(7)), Some(0.0));
    }
}
