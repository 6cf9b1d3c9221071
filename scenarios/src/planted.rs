//! The planted defects of this build. Each component describes its own defects. The oracle that must catch a defect is
//! read, at build time, from the negative scenario that provokes it.

use component::defects::DefectInfo as Title;
use runner::DefectInfo;

// `PROVOKED: [(id, oracle, scenario)]`
include!(concat!(env!("OUT_DIR"), "/provoked.rs"));

/// Defects between threads that share memory. `make loom` finds them: in the simulator, handlers run one after the other.
const MODELLED: [&str; 2] = ["P57", "P59"];

/// All planted defects that a scenario can provoke, ordered by id.
pub fn defects() -> Vec<DefectInfo> {
    let mut titles: Vec<Title> = [
        archive::planted::Defect::ALL,
        atproto::planted::Defect::ALL,
        edge::planted::Defect::ALL,
        edge::outbound::planted::Defect::ALL,
        workspace::planted::Defect::ALL,
        consensus::planted::Defect::ALL,
        dss::planted::Defect::ALL,
        component::admission::Defect::ALL,
        component::family::Defect::ALL,
        names::Defect::ALL,
        rls::planted::Defect::ALL,
        territory::planted::Defect::ALL,
    ]
    .concat();
    titles.retain(|defect| !MODELLED.contains(&defect.id));
    titles.sort_by_key(|defect| defect.id);
    titles
        .into_iter()
        .map(|Title { id, title }| {
            let provoked = PROVOKED.iter().find(|(provoked, ..)| *provoked == id);
            let (_, oracle, scenario) = *provoked.unwrap_or(&(id, "nobody", "scenarios/negative holds none"));
            DefectInfo { id, title, oracle, scenario }
        })
        .collect()
}
