using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Records the schemas that calls rely on, and compares new classes with them (ADR 0074).</summary>
internal sealed class SchemaFeature : CallFeature
{
    public override RowKind[] Rows => [new(SchemaStore.Prefix, OnImport.Merge)];
}
