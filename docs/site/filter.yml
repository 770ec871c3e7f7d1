# These rules come before DocFX's own.
apiRules:
  - exclude:
      uidRegex: ^OrleansCodeGen\b
  - exclude:
      uidRegex: ^System\.(Object|ValueType|Attribute|Exception)\.
      type: Member
  # The equality and deconstruction of records.
  - exclude:
      type: Method
      hasAttribute:
        uid: System.Runtime.CompilerServices.CompilerGeneratedAttribute
  # The types that only woven code calls are hidden from editors, but they are public.
  - include:
      uidRegex: ^OrleansPbft\.
      hasAttribute:
        uid: System.ComponentModel.EditorBrowsableAttribute
