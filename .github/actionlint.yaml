paths:
  "**/night.yml":
    ignore:
      # GitHub documents both properties of the context `job`, but actionlint 1.7.12 does not know them.
      - property "workflow_(repository|sha)" is not defined
