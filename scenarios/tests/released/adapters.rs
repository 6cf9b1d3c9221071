//! The released `Scenario` and `Drawn` hold all that the typed model does.

use crate::program::root;
use runner::Scenario;
use runner::internal::{Model, RunSetup};

#[test]
fn every_shipped_scenario_survives_the_released_types() {
    let registry = scenarios::registry();
    for folder in ["fast", "negative", "regress"] {
        let paths =
            std::fs::read_dir(root().join("scenarios").join(folder)).unwrap().map(|entry| entry.unwrap().path());
        for path in paths.filter(|path| path.extension().is_some_and(|it| it == "toml")) {
            let model = Model::load(path.to_str().unwrap(), &registry).unwrap();
            let back = Model::from(&Scenario::from(model.clone()));
            assert_eq!((back.text(), &back.faults, &back.options), (model.text(), &model.faults, &model.options));
            assert_eq!((back.hash, back.needs_other_files()), (model.hash, model.needs_other_files()));
            let setup = model.draw(model.hash, 0, false).unwrap();
            let back = RunSetup::from(&setup.to_released(&model));
            assert_eq!(format!("{:?}", back.slots), format!("{:?}", setup.slots), "{}", model.path);
        }
    }
}
