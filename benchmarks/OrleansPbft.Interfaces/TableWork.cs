using System.IO.Compression;
using System.Text;

namespace OrleansPbft.Interfaces;

/// <summary>Loads the same postings from CSV and from workbooks: only checked, row by row, sealed, and in batches.</summary>
internal static class TableWork
{
    private const string Schemas = "http://schemas.openxmlformats.org";
    private const string Main = $"""xmlns="{Schemas}/spreadsheetml/2006/main" """;
    private const string Relation = $"{Schemas}/officeDocument/2006/relationships";

    private static readonly string[] Header = ["Id", "Payee", "Amount", "Day"];

    public static IEnumerable<Work> List(Rig rig) =>
        from isWorkbook in (bool[])[false, true]
        from work in (Work[])
            [
                Load(rig, isWorkbook, "check", rows: 5000, keys: 5000, "Post --dry-run"),
                Load(rig, isWorkbook, "check", rows: 100_000, keys: 100_000, "Post --dry-run"),
                Load(rig, isWorkbook, "load", rows: 10, keys: 10, "Post"),
                Load(rig, isWorkbook, "load", rows: 5000, keys: 5000, "Post"),
                Load(
                    rig,
                    isWorkbook,
                    "sealed load",
                    rows: 500,
                    keys: 500,
                    $"PostSealed --seal-for {Rig.Readers[0]},{Rig.Readers[1]}"
                ),
                Load(rig, isWorkbook, "batched load", rows: 20_000, keys: 4, "PostAll --batch 500"),
            ]
        select work;

    private static Work Load(Rig rig, bool isWorkbook, string kind, int rows, int keys, string how)
    {
        var file = rig.NewName() + (isWorkbook ? ".xlsx" : ".csv");
        return new($"posting in a {kind} of {rows:N0}, from {(isWorkbook ? "a workbook" : "CSV")}", rows)
        {
            Data = new(async () =>
            {
                await rig.SealingKeys.Value;
                var (path, postings) = (Path.Combine(rig.Folder, file), CreatePostings(rows, keys));
                await (isWorkbook ? WriteWorkbookAsync(path, postings) : WriteCsvAsync(path, postings));
            }),
            Console = () =>
                rig.MemberConsole.RunAsync(
                    $"grains load Journal {how} {file} --key-column Id --progress {rig.NewName()}"
                ),
        };
    }

    private static IEnumerable<(string Key, Posting Posting)> CreatePostings(int rows, int keys) =>
        Enumerable
            .Range(0, rows)
            .Select(row =>
                (
                    $"j{row % keys}",
                    new Posting(
                        $"Payee {Random.Shared.Next(rows / 10)} Ltd",
                        Random.Shared.Next(100_000) + 0.25m,
                        new DateOnly(2026, 1, 1).AddDays(row % 365)
                    )
                )
            );

    private static Task WriteCsvAsync(string path, IEnumerable<(string Key, Posting Posting)> rows) =>
        File.WriteAllLinesAsync(
            path,
            rows.Select(static row =>
                    FormattableString.Invariant(
                        $"{row.Key},{row.Posting.Payee},{row.Posting.Amount},{row.Posting.Day:O}"
                    )
                )
                .Prepend(string.Join(',', Header))
        );

    /// <summary>As Excel does, and unlike the console, this stores each text once, and a date as a number with a style.</summary>
    private static async Task WriteWorkbookAsync(string path, IEnumerable<(string Key, Posting Posting)> rows)
    {
        OrderedDictionary<string, int> texts = [];
        var sheet = new StringBuilder($"<row>{string.Concat(Header.Select(Text))}</row>");
        foreach (var (key, (payee, amount, day)) in rows)
            sheet.Append(
                System.Globalization.CultureInfo.InvariantCulture,
                $"""<row>{Text(key)}{Text(payee)}<c><v>{amount}</v></c><c s="1"><v>{day.ToDateTime(default).ToOADate()}</v></c></row>"""
            );
        (string Name, string Type, string Xml)[] parts =
        [
            (
                "workbook",
                "sheet.main",
                $"""<workbook {Main} xmlns:r="{Relation}"><sheets><sheet name="a" sheetId="1" r:id="worksheet"/></sheets></workbook>"""
            ),
            ("worksheet", "worksheet", $"<worksheet {Main}><sheetData>{sheet}</sheetData></worksheet>"),
            ("styles", "styles", $"""<styleSheet {Main}><cellXfs><xf/><xf numFmtId="14"/></cellXfs></styleSheet>"""),
            (
                "sharedStrings",
                "sharedStrings",
                $"<sst {Main}>{string.Concat(texts.Keys.Select(static text => $"<si><t>{text}</t></si>"))}</sst>"
            ),
        ];
        var types = parts.Select(static part =>
            $"""<Override PartName="/{part.Name}.xml" ContentType="application/vnd.openxmlformats-officedocument.spreadsheetml.{part.Type}+xml"/>"""
        );
        await using var archive = await ZipFile.OpenAsync(path, ZipArchiveMode.Create);
        await AddAsync(
            "[Content_Types].xml",
            $"""<Types xmlns="{Schemas}/package/2006/content-types"><Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>{string.Concat(types)}</Types>"""
        );
        await AddAsync("_rels/.rels", Relate([("officeDocument", "workbook")]));
        await AddAsync("_rels/workbook.xml.rels", Relate(parts[1..].Select(static part => (part.Name, part.Name))));
        foreach (var (name, _, xml) in parts)
            await AddAsync($"{name}.xml", xml);

        string Text(string text)
        {
            texts.TryAdd(text, texts.Count);
            return $"""<c t="s"><v>{texts[text]}</v></c>""";
        }

        async Task AddAsync(string name, string xml)
        {
            await using var entry = await archive.CreateEntry(name).OpenAsync();
            await entry.WriteAsync(Encoding.UTF8.GetBytes(xml));
        }
    }

    private static string Relate(IEnumerable<(string Kind, string Part)> targets)
    {
        var relations = targets.Select(static target =>
            $"""<Relationship Id="{target.Kind}" Type="{Relation}/{target.Kind}" Target="{target.Part}.xml"/>"""
        );
        return $"""<Relationships xmlns="{Schemas}/package/2006/relationships">{string.Concat(relations)}</Relationships>""";
    }
}
