namespace OrleansPbft.ReplicatedGrains;

/// <summary>Where a <see cref="GrainMigration"/> reads its arguments.</summary>
/// <param name="FindRetired">Finds what the recorded schema says of a key that a class retires; null if it says nothing.</param>
internal sealed record MigrationSource(
    ServiceState State,
    IGrainReferenceFactory References,
    Func<GrainClass, Type, string, SchemaLine?> FindRetired
);
