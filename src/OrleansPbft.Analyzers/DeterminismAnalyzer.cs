using System.Collections.Immutable;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;

namespace OrleansPbft.Analyzers;

/// <summary>
/// Finds code that makes the replicas of a service disagree: in the service, and in everything of the same project that
/// it runs.
/// </summary>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
public sealed class DeterminismAnalyzer : DiagnosticAnalyzer
{
    /// <inheritdoc/>
    public override ImmutableArray<DiagnosticDescriptor> SupportedDiagnostics { get; } = [.. Rules.ById.Values];

    /// <inheritdoc/>
    public override void Initialize(AnalysisContext context)
    {
        context.ConfigureGeneratedCodeAnalysis(GeneratedCodeAnalysisFlags.Analyze); // a service may call it
        context.EnableConcurrentExecution();
        context.RegisterCompilationStartAction(static start =>
        {
            var replicated = new ReplicatedCode(start.Compilation);
            if (!replicated.IsPossible)
                return;
            var findings = new Findings(start.Compilation.Assembly, replicated);
            start.RegisterSymbolAction(
                symbol => findings.AddType((INamedTypeSymbol)symbol.Symbol),
                SymbolKind.NamedType
            );
            start.RegisterOperationBlockAction(block => findings.AddMember(block.OwningSymbol, block.OperationBlocks));
            start.RegisterCompilationEndAction(end => findings.Report(end.ReportDiagnostic));
        });
    }
}
