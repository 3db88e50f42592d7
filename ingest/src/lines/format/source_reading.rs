//! Finds the format of each source in a request, and notes what the learner needs of its lines.

use std::cell::{Cell, RefCell};
use std::collections::{HashMap, HashSet};
use std::rc::Rc;
use std::sync::Arc;

use needle_storage::RawRequest;
use needle_storage::model::UnixNanos;

use crate::decode::{DecodeError, Decoder};
use crate::line_formats::{
    CompiledFormat, LineFormat, Lookup, ObservedSource, SampleContent, SampleLine, Seeds,
    SharedSource, SourceCounts, SourceName, StatedFormats, key_hash,
};
use crate::lines::fields::Field;
use crate::lines::fields::key_choice::NamedKeys;
use crate::lines::fields::key_words::KeyWords;
use crate::lines::fields::roles::RoleKeys;
use crate::notes;

/// A request has at most so many sources.
const SOURCES_MAX: usize = 2_000;
/// A request gives the sample of a source so many lines, and as many with new keys.
const SAMPLE_LINES_MAX: usize = 400;
/// A sample has so many bytes of a text, and so many fields of a line.
const SAMPLE_TEXT_BYTES_MAX: usize = 4_096;
const SAMPLE_FIELDS_MAX: usize = 256;

/// How the lines of one source are read in one request.
#[derive(Debug, Default)]
pub(crate) struct SourceReading {
    /// Its stated and its learned parts.
    pub(crate) format: Arc<CompiledFormat>,
    pub(crate) named_keys: NamedKeys,
    pub(crate) role_keys: RoleKeys,
    learning: Rc<Learning>,
}

/// What a source has learned, and what it wants to see.
#[derive(Debug, Default)]
struct Learning {
    name: SourceName,
    known: Option<SharedSource>,
    lookup: Lookup,
    seen: RefCell<Seen>,
    /// The hash of the keys of the last line.
    last_keys: Cell<u64>,
}

#[derive(Debug, Default)]
struct Seen {
    sample: Vec<SampleLine>,
    /// A cheap hash for each sequence of keys that was looked at.
    key_sequences: HashSet<u64, ahash::RandomState>,
    counts: SourceCounts,
    latest_clock: Option<UnixNanos>,
}

impl SourceReading {
    /// Reads with a format, and notes nothing.
    pub(crate) fn of_format(format: Arc<CompiledFormat>) -> SourceReading {
        SourceReading {
            named_keys: NamedKeys::of(&format),
            role_keys: RoleKeys::of(&format),
            format,
            learning: Rc::default(),
        }
    }

    /// Whether the next line is wanted, whatever it is.
    pub(crate) fn wants_any_line(&self) -> bool {
        self.learning.lookup.wants_all && self.has_room(SAMPLE_LINES_MAX)
    }

    /// Whether a line is wanted together with its envelope.
    pub(crate) fn wants_envelope(&self) -> bool {
        self.learning.lookup.format.parts.envelope.is_none() && self.wants_any_line()
    }

    /// Whether a line that does not fit the format is wanted.
    pub(crate) fn wants_odd_line(&self) -> bool {
        let Lookup { wants_all, wants_odd, .. } = self.learning.lookup;
        wants_odd && !wants_all && self.has_room(SAMPLE_LINES_MAX)
    }

    /// Whether a line with these fields is wanted, because a key is new and may have a role.
    pub(crate) fn wants_keys(&self, fields: [&[Field<'_>]; 2]) -> bool {
        let Some(known) = &self.learning.lookup.keys else { return false };
        let keys = || fields.into_iter().flatten().map(|field| &*field.key);
        let mut sequence = 0_u64;
        for fields in fields {
            for field in fields {
                let key = field.key.as_bytes();
                let ends = if let [first, .., last] = key { [*first, *last] } else { [0; 2] };
                let own = key.len() << 16 | usize::from(u16::from_le_bytes(ends));
                sequence = sequence.wrapping_mul(0x100_0000_01b3) ^ own as u64;
            }
        }
        // Most lines have the keys of the line before.
        if self.learning.last_keys.replace(sequence) == sequence {
            return false;
        }
        let is_new =
            |key: &str| !known.contains(&key_hash(key)) && KeyWords::of(key).may_have_role();
        let is_first =
            sequence != 0 && self.learning.seen.borrow_mut().key_sequences.insert(sequence);
        is_first && self.has_room(2 * SAMPLE_LINES_MAX) && keys().any(is_new)
    }

    fn has_room(&self, lines_max: usize) -> bool {
        self.learning.seen.borrow().sample.len() < lines_max
    }

    pub(crate) fn sample_text(&self, around: [&[Field<'_>]; 2], text: &str, has_service: bool) {
        self.sample(around, SampleContent::Text(shortened(text)), has_service);
    }

    pub(crate) fn sample_fields(
        &self,
        around: [&[Field<'_>]; 2],
        (fields, is_carrier): (&[Field<'_>], bool),
        has_service: bool,
    ) {
        self.sample(around, SampleContent::Fields(sampled(fields), is_carrier), has_service);
    }

    fn sample(&self, around: [&[Field<'_>]; 2], content: SampleContent, has_service: bool) {
        let line = SampleLine { envelope: around.map(sampled).concat(), content, has_service };
        self.learning.seen.borrow_mut().sample.push(line);
    }

    pub(crate) fn count(&self, record: SourceCounts) {
        self.learning.seen.borrow_mut().counts.add(record);
    }

    /// Notes the clock of a line that names no zone.
    pub(crate) fn note_clock(&self, clock: UnixNanos) {
        let latest = &mut self.learning.seen.borrow_mut().latest_clock;
        *latest = (*latest).max(Some(clock));
    }
}

fn shortened(text: &str) -> String {
    text[..text.floor_char_boundary(SAMPLE_TEXT_BYTES_MAX)].to_owned()
}

pub(crate) fn sampled(fields: &[Field<'_>]) -> Vec<(String, String)> {
    let pair = |field: &Field<'_>| (shortened(&field.key), shortened(&field.value.to_text()));
    fields.iter().take(SAMPLE_FIELDS_MAX).map(pair).collect()
}

/// Tells which source some lines are of.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct SourceQuery<'q> {
    pub(crate) service: &'q str,
    /// The service of their envelope. Its stated format counts if theirs has none.
    pub(crate) outer: &'q str,
    pub(crate) path: Option<&'q str>,
    /// Whether an envelope or a key names the service, which then tells more than the file.
    pub(crate) is_named_within: bool,
}

/// The sources of one request.
pub(crate) struct RequestSources<'d> {
    decoder: &'d Decoder,
    request: &'d RawRequest,
    stated: StatedFormats,
    /// The learned formats, if the request has noted them.
    noted: Option<HashMap<SourceName, LineFormat>>,
    seeds: Seeds,
    learning: HashMap<SourceName, Rc<Learning>>,
    /// By the hash of their query.
    readings: HashMap<u64, Rc<SourceReading>, ahash::RandomState>,
}

impl<'d> RequestSources<'d> {
    pub(crate) fn of(
        decoder: &'d Decoder,
        request: &'d RawRequest,
    ) -> Result<RequestSources<'d>, DecodeError> {
        let noted = notes::learned_formats(request);
        let by_name = |format: LineFormat| (SourceName::of_format(&format), format);
        Ok(RequestSources {
            decoder,
            request,
            stated: decoder.line_formats.of(request).map_err(DecodeError::LineFormat)?,
            seeds: if noted.is_some() { Seeds::default() } else { notes::seeds(request) },
            noted: noted.map(|all| all.into_iter().map(by_name).collect()),
            learning: HashMap::new(),
            readings: HashMap::default(),
        })
    }

    /// Whether further services share the format of their input.
    pub(crate) fn is_full(&self) -> bool {
        self.learning.len() >= SOURCES_MAX
    }

    pub(crate) fn get(&mut self, query: SourceQuery<'_>) -> Rc<SourceReading> {
        let SourceQuery { service, outer, path, is_named_within } = query;
        let key = self.readings.hasher().hash_one(query);
        if let Some(reading) = self.readings.get(&key) {
            return reading.clone();
        }
        let name = SourceName::new(service, path.filter(|_| !is_named_within));
        let learning = self.learning.get(&name).cloned().unwrap_or_else(|| {
            let learning = Rc::new(self.look_up(name.clone()));
            self.learning.insert(name, learning.clone());
            learning
        });
        let learned = &learning.lookup.format;
        let stated = self.stated.find(service, path).or_else(|| self.stated.find(outer, path));
        let format = stated.map_or_else(|| learned.clone(), |it| Arc::new(it.filled_from(learned)));
        let reading = Rc::new(SourceReading { learning, ..SourceReading::of_format(format) });
        self.readings.insert(key, reading.clone());
        reading
    }

    /// The same for a log that is one whole record. Only stated formats apply to it.
    pub(crate) fn get_stated(&mut self, service: &str, path: Option<&str>) -> Rc<SourceReading> {
        let of_log = (!self.stated.is_empty()).then_some((service, path));
        let key = self.readings.hasher().hash_one(of_log);
        let stated = || self.stated.find(service, path).cloned().unwrap_or_default();
        let reading = || Rc::new(SourceReading::of_format(Arc::new(stated())));
        self.readings.entry(key).or_insert_with(reading).clone()
    }

    fn look_up(&self, name: SourceName) -> Learning {
        if let Some(noted) = &self.noted {
            let format = noted.get(&name).and_then(|it| CompiledFormat::of_learned(it).ok());
            let lookup =
                Lookup { format: Arc::new(format.unwrap_or_default()), ..Lookup::default() };
            return Learning { name, lookup, ..Learning::default() };
        }
        let known = if notes::is_arriving(self.request) {
            self.decoder.sources.get(&self.request.tenant, &name, &self.seeds)
        } else {
            SharedSource::new(&name, &self.seeds)
        };
        let lookup = known.lock().lookup();
        Learning { name, known: Some(known), lookup, ..Learning::default() }
    }

    /// What the request has shown of its sources, by their names.
    pub(crate) fn finish(self) -> Vec<ObservedSource> {
        let observed = |learning: Rc<Learning>| {
            let Seen { sample, counts, latest_clock, .. } = learning.seen.take();
            let Learning { name, known, lookup, .. } = &*learning;
            let (name, known, json) = (name.clone(), known.clone(), lookup.json.clone());
            ObservedSource { name, json, known, sample, counts, latest_clock }
        };
        let mut all = Vec::from_iter(self.learning.into_values().map(observed));
        all.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        all
    }
}
